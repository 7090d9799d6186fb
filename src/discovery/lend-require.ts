// Lends a `require` to CommonJS packages in a bundle that is an ES module. See multicast-dns.ts, which takes it back.

const scope = globalThis as { require?: unknown }

/** Whether the global `require` is ours. */
export const isLent = scope.require === undefined

if (isLent) scope.require = (name: string): unknown => process.getBuiltinModule(name)
