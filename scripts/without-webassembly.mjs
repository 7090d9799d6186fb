// Replaces, in the bundle, the two WebAssembly packages that Noise instantiates when it is imported. They reserve 30 GiB
// of address space, and cannot load with --jitless. Noise never calls them, because `noiseCrypto()` supplies the ciphers.

export function newInstance () {}
export class ChaCha20Poly1305 {}
export const digest = undefined
