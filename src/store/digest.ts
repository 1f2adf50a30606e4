import { firstWhere } from '../core/binary-search.ts'
import { type Entry, fingerprint, type Hash } from '../core/entry.ts'

/** The hash tree's levels below its root. Each tree node has 16 children, so there are 65,536 leaves. */
export const DIGEST_LEVELS = 4

/** Children per hash tree node. Each hex digit of a path's hash selects one child. */
export const DIGEST_FANOUT = 16

/** The size in bytes of a hash tree node's digest, as sent to peers. */
export const DIGEST_BYTES = 8

/** Hashes a path. The result determines the path's position in the Merkle tree and in the store's hash index. */
export function pathHash(path: string, hash: Hash): string {
  return hash(path).slice(0, 16)
}

export type DigestScope = 'all' | 'live'

/**
 * A hash tree over the newest version of every path under one replicated path or glob, tombstones included. Stores with
 * equal root hashes hold the same data. Finding differences takes time in proportion to their number, not to the amount
 * of data.
 *
 * A tree node's hash is the sum of its entries' fingerprints, kept as two wrapping 32-bit integers. So the order of
 * changes does not matter, and only the leaves are stored: any other node is the sum of a range of them.
 *
 * After: Merkle trees as Riak uses them for anti-entropy, made additive.
 */
export class Digest {
  readonly #hash: Hash
  readonly #live = new Leaves()
  /** The hash sums of tombstones. They are kept apart, since nodes purge tombstones at different times. */
  readonly #deleted = new Leaves()

  constructor(hash: Hash) {
    this.#hash = hash
  }

  add(entry: Entry): void {
    this.#change(entry, 1)
  }

  remove(entry: Entry): void {
    this.#change(entry, -1)
  }

  /** Replaces `old` by `entry` in the hash tree. */
  replace(old: Entry | undefined, entry: Entry | undefined): void {
    // In this order the leaf never falls empty.
    if (entry !== undefined) this.add(entry)
    if (old !== undefined) this.remove(old)
  }

  count(level: number, index: number, scope: DigestScope = 'all'): number {
    return this.#node(level, index, scope)[COUNT]!
  }

  /** Returns the digest of the hash tree node at `level` and `index`, as {@link DIGEST_BYTES} bytes. */
  sum(level: number, index: number, scope: DigestScope = 'all'): Uint8Array {
    const bytes = new DataView(new ArrayBuffer(DIGEST_BYTES))
    const node = this.#node(level, index, scope)
    bytes.setUint32(0, node[HIGH]!)
    bytes.setUint32(4, node[LOW]!)
    return new Uint8Array(bytes.buffer)
  }

  /** Returns the hash tree's root hash and entry count as text. Equal texts mean that two stores have equal data. */
  root(scope: DigestScope = 'all'): string {
    const node = this.#node(0, 0, scope)
    return `${hex32(node[HIGH]!)}${hex32(node[LOW]!)}-${node[COUNT]}`
  }

  #node(level: number, index: number, scope: DigestScope): Uint32Array {
    const width = DIGEST_FANOUT ** (DIGEST_LEVELS - level)
    const node = new Uint32Array(LANES)
    for (const leaves of scope === 'all' ? [this.#live, this.#deleted] : [this.#live])
      leaves.addTo(node, index * width, (index + 1) * width)
    return node
  }

  #change(entry: Entry, sign: 1 | -1): void {
    const leaf = parseInt(pathHash(entry.path, this.#hash).slice(0, DIGEST_LEVELS), 16)
    const print = fingerprint(entry, this.#hash)
    const high = sign * parseInt(print.slice(0, 8), 16)
    const low = sign * parseInt(print.slice(8, 16), 16)
    const leaves = entry.data === null ? this.#deleted : this.#live
    leaves.change(leaf, high, low, sign)
  }
}

/** A leaf is `LANES` 32-bit numbers: its index, the two halves of its hash sum, and its entry count. */
const [INDEX, HIGH, LOW, COUNT, LANES] = [0, 1, 2, 3, 4]

/** The most leaves in one array. Inserting a leaf moves those behind it. */
const BRANCH_LEAVES = DIGEST_FANOUT ** (DIGEST_LEVELS - 1)

/** The leaves below one child of the root, sorted by index, in the first `used` numbers of `lanes`. */
interface Branch {
  lanes: Uint32Array
  used: number
}

/** The leaves of a hash tree that are not empty, so that a pattern uses memory in proportion to its entries. */
class Leaves {
  readonly #branches: (Branch | undefined)[] = []

  change(leaf: number, high: number, low: number, count: number): void {
    const number = Math.floor(leaf / BRANCH_LEAVES)
    const branch = (this.#branches[number] ??= { lanes: new Uint32Array(LANES), used: 0 })
    const at = placeOf(branch, leaf)
    if (at === branch.used || branch.lanes[at + INDEX] !== leaf) insert(branch, at, leaf)
    const { lanes } = branch
    lanes[at + HIGH]! += high
    lanes[at + LOW]! += low
    lanes[at + COUNT]! += count
    if (lanes[at + HIGH] || lanes[at + LOW] || lanes[at + COUNT]) return
    lanes.copyWithin(at, at + LANES, branch.used)
    branch.used -= LANES
    if (branch.used === 0) this.#branches[number] = undefined
  }

  /** Adds the leaves `from` ≤ index < `to` to the sums of a node. */
  addTo(node: Uint32Array, from: number, to: number): void {
    for (let number = Math.floor(from / BRANCH_LEAVES); number * BRANCH_LEAVES < to; number++) {
      const branch = this.#branches[number]
      if (branch === undefined) continue
      const { lanes, used } = branch
      for (let at = placeOf(branch, from); at < used && lanes[at + INDEX]! < to; at += LANES)
        for (let lane = HIGH; lane < LANES; lane++) node[lane]! += lanes[at + lane]!
    }
  }
}

/** Finds where a leaf is in the lanes of its branch, or where it belongs. */
function placeOf({ lanes, used }: Branch, leaf: number): number {
  return LANES * firstWhere(used / LANES, (at) => lanes[at * LANES + INDEX]! >= leaf)
}

function insert(branch: Branch, at: number, leaf: number): void {
  if (branch.used === branch.lanes.length) {
    const leaves = Math.min(BRANCH_LEAVES, Math.ceil((1.5 * branch.used) / LANES))
    const longer = new Uint32Array(leaves * LANES)
    longer.set(branch.lanes)
    branch.lanes = longer
  }
  branch.lanes.copyWithin(at + LANES, at, branch.used).fill(0, at, at + LANES)
  branch.lanes[at + INDEX] = leaf
  branch.used += LANES
}

/** Returns the range of path hashes that a hash tree node covers. `to` is exclusive. */
export function hashRange(level: number, index: number): { from: string; to: string } {
  if (level === 0) return { from: '0', to: 'g' }
  const from = index.toString(16).padStart(level, '0')
  const next = index + 1
  const to = next === DIGEST_FANOUT ** level ? 'g' : next.toString(16).padStart(level, '0')
  return { from, to }
}

function hex32(value: number): string {
  return value.toString(16).padStart(8, '0')
}
