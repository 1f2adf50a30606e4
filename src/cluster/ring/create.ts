import { skerryError } from '../../core/errors.ts'
import { MaglevRing } from './maglev.ts'
import { crc32Rule, ketamaRule, PointRing } from './points.ts'
import { RendezvousRing } from './rendezvous.ts'
import type { Ring } from './ring.ts'
import { SlotRing } from './slots.ts'

/** The consistent hashing algorithm of a ring; {@link createRing} compares them. */
export type RingAlgorithm = 'ketama' | 'crc32' | 'maglev' | 'rendezvous' | 'slots'

export interface RingOptions {
  algorithm?: RingAlgorithm
  /** Number of virtual nodes for a node of weight 1, for `ketama` and `crc32`; default 160. */
  virtualNodes?: number
  /** Number of slots for the algorithm `slots`; use at least 20 per node. Default 16,384. */
  slots?: number
  /**
   * Allowed imbalance of the algorithm `slots`: a node may hold this multiple of its fair share;
   * default 1.05.
   */
  balanceFactor?: number
}

export const VIRTUAL_NODES_MAX = 100_000
export const SLOTS_MAX = 1 << 20
export const BALANCE_FACTOR_DEFAULT = 1.05

const defaults = {
  algorithm: 'slots',
  virtualNodes: 160,
  slots: 16_384,
  balanceFactor: BALANCE_FACTOR_DEFAULT,
} as const

/**
 * Creates a standalone consistent hash ring, which needs no cluster.
 *
 * | algorithm    | balance                | moves on a change | made for                    |
 * | ------------ | ---------------------- | ----------------- | --------------------------- |
 * | `slots`      | best, bounded          | least             | everything                  |
 * | `rendezvous` | good                   | least             | up to a hundred nodes       |
 * | `maglev`     | good                   | some too many     | many lookups, few changes   |
 * | `ketama`     | by luck of the points  | least             | agreement with memcached    |
 * | `crc32`      | by luck of the points  | least             | agreement with the Go ring  |
 *
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID
 * @example
 * const ring = createRing({ algorithm: 'crc32', virtualNodes: 100 })
 * ring.add({ id: 'a' })
 * ring.add({ id: 'b', weight: 2, zone: 'eu-1' })
 * ring.getNode('users/42') // 'b'
 */
export function createRing(options: RingOptions = {}): Ring {
  for (const name of Object.keys(options)) {
    if (!Object.hasOwn(defaults, name)) throw skerryError('OPTION_UNKNOWN', name)
  }
  const given = Object.entries(options).filter(([, value]) => value !== undefined)
  const resolved: Required<RingOptions> = { ...defaults, ...Object.fromEntries(given) }
  const { algorithm, virtualNodes, slots, balanceFactor } = resolved
  assertCount('virtualNodes', virtualNodes, VIRTUAL_NODES_MAX)
  assertCount('slots', slots, SLOTS_MAX)
  assertBalanceFactor(balanceFactor)
  switch (algorithm) {
    case 'slots':
      return new SlotRing(slots, balanceFactor)
    case 'ketama':
      return new PointRing(ketamaRule, virtualNodes)
    case 'crc32':
      return new PointRing(crc32Rule, virtualNodes)
    case 'maglev':
      return new MaglevRing()
    case 'rendezvous':
      return new RendezvousRing()
    default:
      throw skerryError('OPTION_INVALID', 'algorithm', algorithm satisfies never, 'no such ring')
  }
}

export function assertCount(name: string, value: unknown, max: number): asserts value is number {
  if (Number.isInteger(value) && (value as number) >= 1 && (value as number) <= max) return
  throw skerryError('OPTION_INVALID', name, value, `give a whole number from 1 to ${max}`)
}

export function assertBalanceFactor(value: unknown): asserts value is number {
  if (typeof value === 'number' && value >= 1 && value <= 10) return
  throw skerryError('OPTION_INVALID', 'balanceFactor', value, 'give a number from 1 to 10')
}
