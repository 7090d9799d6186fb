// Finds the owner of a key and its successors. It serves as the ring of consistent hashing, but works by rendezvous
// hashing over slots: the owner of a slot is the member that it is nearest to. Hashes and distances are part of the
// protocol.

export interface RingPeer {
  /** Tells members apart; breaks ties. */
  readonly id: string
  /** Decides which keys the peer owns, so a restart under the same name gets the same keys. */
  readonly name: string
  readonly weight: number
  /** Where the peer runs. Only second copies depend on this, not owners; see placement.ts. */
  readonly zone?: string
  readonly machine?: string
}

const SLOT_BITS = 21
/** Keys that hash to the same slot have the same owner. */
export const SLOTS = 2 ** SLOT_BITS
const MASK = SLOTS - 1
const SECOND_SEED = 0x9747b28c
/** With up to this many peers, comparing them all is as quick as a look-up in the table of earlier results. */
const FEW_PEERS = 8
/** A cell of the table has 16 bits for a number of places. */
const MAX_PLACES = 0xffff
const NOBODY = -1
/** The peers' shares are estimated from one slot in this many. */
const COUNTED_SLOT = 128

/**
 * The ring is a function of the set of its peers: what order they came in does not matter. Each slot ranks
 * all peers by distance, and none of the distances depends on who else is there; so a peer that joins takes slots
 * over and moves none between others, and the successor in a slot is who owns it when the owner goes.
 *
 * A change costs next to nothing: a slot's new owner is computed at the next look-up of that slot.
 */
export class HashRing {
  readonly #peers = new Map<string, { readonly peer: RingPeer, readonly place: number }>()
  /** The peers in the order in which they were added; a peer's index is its place. Undefined where a peer has gone. */
  #places: Array<RingPeer | undefined> = []
  /** This and the next two arrays are indexed by place, too. */
  #offsets: number[] = []
  #factors: number[] = []
  /** 1 / weight; Infinity where a peer has gone. */
  #stretches: number[] = []
  /** Earlier results, by slot: the number of places compared × 2¹⁶, plus the nearest of those places. */
  #cells: Uint32Array | undefined
  /** Whether there are few places, none of them empty, and all of one weight. */
  #areFewAndEqual = false

  get size (): number {
    return this.#peers.size
  }

  /**
   * A fingerprint: rings with the same mark have the same owners, but for a chance of 2⁻⁵³. It is a sum over the peers,
   * so their order does not matter.
   */
  get mark (): number {
    let [high, low] = [0, 0]
    for (const { peer: { id, name, weight } } of this.#peers.values()) {
      const text = `${id} ${weight} ${name}`
      high = (high + hash32(text)) >>> 0
      low = (low + hash32(text, 1)) >>> 0
    }
    return high * 2 ** 21 + (low >>> 11)
  }

  get peers (): RingPeer[] {
    return Array.from(this.#peers.values(), ({ peer }) => peer)
  }

  has (id: string): boolean {
    return this.#peers.has(id)
  }

  get (id: string): RingPeer | undefined {
    return this.#peers.get(id)?.peer
  }

  /** The one peer that `before` has and this ring lacks; undefined if anything else has changed. */
  lostSince (before: HashRing): string | undefined {
    const lost = [...before.#peers.keys()].filter(id => !this.has(id))
    const isSame = ({ peer: { id, name, weight } }: { peer: RingPeer }): boolean => {
      const known = before.#peers.get(id)?.peer
      return known?.name === name && known.weight === weight
    }
    return lost.length === 1 && [...this.#peers.values()].every(isSame) ? lost[0] : undefined
  }

  /**
   * Whether a peer has the keys that it had on `before`, because nothing has changed but that places of other peers
   * have passed to new processes.
   */
  keepsKeys (id: string, before: HashRing): boolean {
    const weights = new Map(before.peers.map(({ name, weight }) => [name, weight]))
    return (
      this.size === before.size &&
      this.get(id)?.name === before.get(id)?.name &&
      this.peers.every(({ name, weight }) => weights.get(name) === weight)
    )
  }

  /** A snapshot for a few later look-ups. Use {@link owners} on it, which allocates no table. */
  copy (): HashRing {
    const copy = new HashRing()
    for (const { peer } of this.#peers.values()) copy.#settle(peer)
    return copy
  }

  /** @returns whether the ring has changed */
  addPeer ({ id, name, weight, zone, machine }: RingPeer): boolean {
    const known = this.get(id)
    if (
      known !== undefined &&
      known.name === name &&
      known.weight === weight &&
      known.zone === zone &&
      known.machine === machine
    ) { return false }
    this.removePeer(id)
    this.#settle({
      id: interned(id),
      name,
      weight,
      ...(zone === undefined ? {} : { zone }),
      ...(machine === undefined ? {} : { machine })
    })
    return true
  }

  /** @returns whether the ring has changed */
  removePeer (id: string): boolean {
    const known = this.#peers.get(id)
    if (known === undefined) return false
    this.#peers.delete(id)
    this.#places[known.place] = undefined
    this.#stretches[known.place] = Infinity
    this.#areFewAndEqual = false
    if (this.size <= FEW_PEERS || this.#places.length > 2 * (this.size + FEW_PEERS)) this.#closeUp()
    return true
  }

  /** The owner of the keys with this hash; undefined on an empty ring. */
  owner (hash: number): string | undefined {
    const slot = slotOf(hash)
    const count = this.#places.length
    if (this.#areFewAndEqual) return this.#places[this.#nearestOfEqual(slot)]?.id
    if (this.size <= FEW_PEERS || count > MAX_PLACES) return this.#places[this.#nearest(slot)]?.id
    const cells = this.#cells ??= new Uint32Array(SLOTS)
    const cell = cells[slot] as number
    const seen = cell >>> 16
    const found = this.#places[cell & MAX_PLACES]
    if (seen === count && found !== undefined) return found.id
    const nearest =
      seen === 0 || found === undefined ? this.#nearest(slot) : this.#nearest(slot, seen, cell & MAX_PLACES)
    cells[slot] = count << 16 | nearest
    return this.#places[nearest]?.id
  }

  /**
   * The `count` nearest peers: the owner, its successor, and so on. Each is the owner when those before it have gone.
   */
  owners (hash: number, count: number): string[] {
    const slot = slotOf(hash)
    const found: number[] = []
    while (found.length < Math.min(count, this.size)) {
      found.push(this.#nearest(slot, 0, NOBODY, place => found.includes(place)))
    }
    return found.map(place => (this.#places[place] as RingPeer).id)
  }

  /** The nearest of the peers that fit; undefined = none does. */
  nearest (hash: number, fits: (peer: RingPeer) => boolean): string | undefined {
    return this.#places[this.#nearest(slotOf(hash), 0, NOBODY, place => !fits(this.#places[place] as RingPeer))]?.id
  }

  /** Which part of the hashes each peer owns, from 0 to 1: counted over some of the slots, which takes milliseconds. */
  shares (): Map<string, number> {
    const shares = new Map([...this.#peers.keys()].map(id => [id, 0]))
    for (let slot = 0; slot < SLOTS && this.size > 0; slot += COUNTED_SLOT) {
      const { id } = this.#places[this.#nearest(slot)] as RingPeer
      shares.set(id, (shares.get(id) as number) + COUNTED_SLOT / SLOTS)
    }
    return shares
  }

  /** Finds the nearest place among `best` and the places from `first` on, skipping those that `isLeftOut` names. */
  #nearest (slot: number, first = 0, best = NOBODY, isLeftOut?: (place: number) => boolean): number {
    const offsets = this.#offsets
    const factors = this.#factors
    const stretches = this.#stretches
    let bestRank = best === NOBODY ? 0 : rankOf(slot, offsets[best] as number, factors[best] as number)
    /** The distance of `best`. Only a peer of another weight needs it. */
    let least: number | undefined
    for (let place = first; place < offsets.length; place++) {
      const stretch = stretches[place] as number
      if (stretch === Infinity) continue
      const rank = rankOf(slot, offsets[place] as number, factors[place] as number)
      // a distance grows with its rank, is no less than that, and costs more to find
      let further = best === NOBODY ? -1 : rank - bestRank
      if (best !== NOBODY && stretch !== stretches[best]) {
        least ??= distanceOf(bestRank) * (stretches[best] as number)
        further = rank * stretch > least ? 1 : distanceOf(rank) * stretch - least
      }
      const isNearer = further < 0 || (further === 0 && this.#isBefore(place, best))
      if (!isNearer || isLeftOut?.(place) === true) continue
      bestRank = rank
      least = undefined
      best = place
    }
    return best
  }

  /**
   * As `#nearest`, where ranks alone decide. It takes the minimum by arithmetic, because the processor would guess a
   * branch wrong for most keys.
   */
  #nearestOfEqual (slot: number): number {
    const offsets = this.#offsets
    const factors = this.#factors
    let least = SLOTS
    let best = NOBODY
    for (let place = 0; place < offsets.length; place++) {
      const further = rankOf(slot, offsets[place] as number, factors[place] as number) - least
      if (further === 0) return this.#nearest(slot)
      const ifNearer = further >> 31
      least += further & ifNearer
      best += (place - best) & ifNearer
    }
    return best
  }

  /** Settles a tie: the smaller name, then the smaller id. */
  #isBefore (place: number, other: number): boolean {
    const [a, b] = [this.#places[place], this.#places[other]] as [RingPeer, RingPeer]
    return a.name < b.name || (a.name === b.name && a.id < b.id)
  }

  #settle (peer: RingPeer): void {
    const { offset, factor } = bearingOf(peer.name)
    this.#peers.set(peer.id, { peer, place: this.#places.length })
    this.#places.push(peer)
    this.#offsets.push(offset)
    this.#factors.push(factor)
    this.#stretches.push(1 / peer.weight)
    this.#areFewAndEqual =
      this.#places.length <= FEW_PEERS && this.#stretches.every(stretch => stretch === 1 / peer.weight)
  }

  /** Frees the places of removed peers, and discards the table of earlier results. */
  #closeUp (): void {
    const peers = [...this.#peers.values()]
    this.#places = []
    this.#offsets = []
    this.#factors = []
    this.#stretches = []
    this.#cells = undefined
    for (const { peer } of peers) this.#settle(peer)
  }
}

/**
 * V8 keeps one copy of each property name, and compares such strings by their address. Each key of a batch compares the
 * ids of members.
 */
export function interned (id: string): string {
  return Object.keys({ [id]: true })[0] as string
}

/**
 * The parameters of a member's own permutation of the slots. Random ranks would do, but then some members have more low
 * ranks than others; in a permutation each member has every rank once, which takes away half the variance of the
 * shares.
 */
export interface Bearing {
  /** Below `SLOTS`. */
  readonly offset: number
  /** Odd, below `SLOTS`. */
  readonly factor: number
}

export function bearingOf (name: string): Bearing {
  return { offset: hash32(name) & MASK, factor: (hash32(name, SECOND_SEED) | 1) & MASK }
}

export function slotOf (hash: number): number {
  return hash >>> (32 - SLOT_BITS)
}

/** A slot's position in a member's permutation, from 0. Each step is reversible, so no two slots have the same rank. */
export function rankOf (slot: number, offset: number, factor: number): number {
  let rank = Math.imul(slot + offset, 0x9e3779b1) & MASK
  rank = Math.imul(rank ^ (rank >>> 11), factor) & MASK
  rank = Math.imul(rank ^ (rank >>> 10), 0x85ebca6b) & MASK
  return rank ^ (rank >>> 11)
}

/**
 * How far a member of weight 1 is from a slot of this rank: −S · ln(1 − (rank + ½) ⁄ S), at least `rank`. Divided
 * by their weights, such distances give each member the part of the slots that its weight is of all weights.
 *
 * Avoids Math.log, whose last digit may differ between engines: additions, multiplications and divisions give the same
 * result everywhere.
 */
export function distanceOf (rank: number): number {
  const left = 2 * (SLOTS - rank) - 1
  const exponent = 31 - Math.clz32(left)
  // left = 2^exponent · (1 + z) ⁄ (1 − z), and ln((1 + z) ⁄ (1 − z)) = 2 (z + z³ ⁄ 3 + z⁵ ⁄ 5 + …)
  const power = 1 << exponent
  const z = (left - power) / (left + power)
  const square = z * z
  const series =
    z *
    (1 +
      square *
        (1 / 3 + square * (1 / 5 + square * (1 / 7 + square * (1 / 9 + square * (1 / 11 + square * (1 / 13)))))))
  return SLOTS * ((SLOT_BITS + 1 - exponent) * 0.6931471805599453 - 2 * series)
}

/**
 * MurmurHash3_x86_32 of the text as UTF-16LE: two code units make one block, the last one of an odd number
 * is the tail. It hashes code units because reading them is free; UTF-8 would have to be encoded first.
 *
 * The finaliser spreads keys that differ in their last characters only: without one, FNV's
 * `key-0 … key-999` fall on three members as 10 / 690 / 300.
 *
 * @returns a whole number from 0 to 2³²−1
 * @see MurmurHash3.cpp of Austin Appleby's SMHasher
 */
export function hash32 (text: string, seed = 0): number {
  const { length } = text
  let hash = seed | 0
  let i = 0
  for (; i + 1 < length; i += 2) {
    hash ^= scramble(text.charCodeAt(i) | text.charCodeAt(i + 1) << 16)
    hash = (Math.imul(hash << 13 | hash >>> 19, 5) + 0xe6546b64) | 0
  }
  if (i < length) hash ^= scramble(text.charCodeAt(i))
  hash ^= length * 2
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

function scramble (block: number): number {
  const mixed = Math.imul(block, 0xcc9e2d51)
  return Math.imul(mixed << 15 | mixed >>> 17, 0x1b873593)
}
