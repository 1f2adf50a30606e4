import { md5 } from '@noble/hashes/legacy.js'
import { firstWhere } from '../../core/binary-search.ts'
import { crc32, utf8 } from './hash.ts'
import { NodeRing } from './ring.ts'
import type { RingMember } from './ring.ts'

/** The hash functions that place nodes and keys on a consistent hash ring. Positions are unsigned 32-bit integers. */
interface PointRule {
  points(id: string, count: number): number[]
  hash(key: string): number
}

/**
 * Hashes nodes and keys by CRC-32, like the Go library pantheon, so that both choose the same owner
 * for every key.
 */
export const crc32Rule: PointRule = {
  points: (id, count) => Array.from({ length: count }, (_, index) => crc32(`${id}:${index}`)),
  hash: crc32,
}

/** Hashes like libketama (Richard Jones, last.fm): each MD5 of `"<id>-<i>"` gives a node four ring positions. */
export const ketamaRule: PointRule = { points: digestPoints, hash: keyPoint }

const POINTS_PER_DIGEST = 4

function digestPoints(id: string, count: number): number[] {
  const points: number[] = []
  for (let index = 0; points.length < count; index++) {
    const digest = md5(utf8(`${id}-${index}`))
    for (let part = 0; part < POINTS_PER_DIGEST && points.length < count; part++) {
      points.push(littleEndian(digest, part * 4))
    }
  }
  return points
}

function keyPoint(key: string): number {
  return littleEndian(md5(utf8(key)), 0)
}

function littleEndian(bytes: Uint8Array, at: number): number {
  const value = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
  return value >>> 0
}

/** Number of upper hash bits that index the ring, to narrow the binary search. */
const INDEX_BITS = 16

/**
 * The classic consistent hash ring (Karger et al., 1997). Each node has points on a circle, in
 * proportion to its weight. A key belongs to the first point at or after its hash. Of equal points,
 * the smaller node id wins.
 */
export class PointRing extends NodeRing {
  readonly #rule: PointRule
  readonly #virtualNodes: number
  #circle: Circle | undefined

  constructor(rule: PointRule, virtualNodes: number) {
    super()
    this.#rule = rule
    this.#virtualNodes = virtualNodes
  }

  getNode(key: string): string | undefined {
    const { points, owners, members } = (this.#circle ??= this.#build())
    if (points.length === 0) return undefined
    const at = this.#find(this.#rule.hash(key))
    return members[owners[at]!]!.id
  }

  protected *candidates(key: string): Iterable<RingMember> {
    const { points, owners, members } = (this.#circle ??= this.#build())
    const start = points.length === 0 ? 0 : this.#find(this.#rule.hash(key))
    const seen = new Set<number>()
    for (let step = 0; step < points.length && seen.size < members.length; step++) {
      const owner = owners[(start + step) % points.length]!
      if (seen.has(owner)) continue
      seen.add(owner)
      yield members[owner]!
    }
  }

  protected reset(): void {
    this.#circle = undefined
  }

  /** Finds the index of the first point ≥ `hash`, wrapping to 0. */
  #find(hash: number): number {
    const { points, index } = this.#circle!
    const bucket = hash >>> (32 - INDEX_BITS)
    const from = index[bucket]!
    const place = from + firstWhere(index[bucket + 1]! - from, (at) => points[from + at]! >= hash)
    return place === points.length ? 0 : place
  }

  #build(): Circle {
    const members = this.members.filter((member) => member.available)
    const pairs: [point: number, owner: number][] = []
    members.forEach(({ id, weight }, owner) => {
      const count = Math.max(1, Math.round(this.#virtualNodes * weight))
      for (const point of this.#rule.points(id, count)) pairs.push([point, owner])
    })
    pairs.sort(([pointA, ownerA], [pointB, ownerB]) => pointA - pointB || ownerA - ownerB)
    const points = Uint32Array.from(pairs, ([point]) => point)
    const owners = Uint32Array.from(pairs, ([, owner]) => owner)
    return { members, points, owners, index: indexOf(points) }
  }
}

interface Circle {
  readonly members: readonly RingMember[]
  readonly points: Uint32Array
  /** The node that owns each ring position, as an index into `members`. */
  readonly owners: Uint32Array
  /** A lookup table to speed up searches. Maps the top bits of a hash to the starting position in `points`. */
  readonly index: Uint32Array
}

function indexOf(points: Uint32Array): Uint32Array {
  const buckets = 1 << INDEX_BITS
  const index = new Uint32Array(buckets + 1)
  let at = 0
  for (let bucket = 0; bucket <= buckets; bucket++) {
    while (at < points.length && points[at]! >>> (32 - INDEX_BITS) < bucket) at++
    index[bucket] = at
  }
  return index
}
