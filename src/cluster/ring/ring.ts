import { skerryError } from '../../core/errors.ts'

export interface RingNode {
  id: string
  /** Relative share of the keys; 0 for none; default 1. */
  weight?: number
  /** The node's zone. Replicas of a key are spread over zones. Default none. */
  zone?: string
}

/**
 * A consistent hash ring, which maps keys to nodes. The order in which nodes were added does not
 * matter, except for the algorithm `slots`: it keeps earlier assignments, to move as few keys as
 * possible.
 */
export interface Ring {
  /** Adds a node, or updates its weight and zone. */
  add(node: RingNode): void
  /** Removes a node; an unknown id changes nothing. */
  remove(id: string): void
  /** The owner of `key`; undefined while no node is available. */
  getNode(key: string): string | undefined
  /**
   * Returns up to `n` distinct nodes for `key`, its owner first. No zone appears twice until every zone appears once.
   */
  getNodes(key: string, n: number): string[]
  /** Excludes a node from lookups, or includes it again, without removing it. */
  setAvailable(id: string, available: boolean): void
}

export interface RingMember {
  readonly id: string
  readonly weight: number
  readonly zone: string
  readonly available: boolean
}

const WEIGHT_MAX = 1_000

export function assertId(id: unknown): asserts id is string {
  if (typeof id === 'string' && id !== '') return
  throw skerryError('MEMBER_INVALID', 'id', id, 'give a string that is not empty')
}

export function assertWeight(weight: unknown): asserts weight is number {
  if (typeof weight === 'number' && weight >= 0 && weight <= WEIGHT_MAX) return
  throw skerryError('MEMBER_INVALID', 'weight', weight, `give a number from 0 to ${WEIGHT_MAX}`)
}

/** Base class of hash rings. It keeps the nodes sorted by id, so that the order of adding does not matter. */
export abstract class NodeRing implements Ring {
  readonly #members = new Map<string, RingMember>()
  #sorted: readonly RingMember[] | undefined

  add({ id, weight = 1, zone = '' }: RingNode): void {
    assertId(id)
    assertWeight(weight)
    const available = this.#members.get(id)?.available ?? true
    this.#members.set(id, { id, weight, zone, available })
    this.#changed()
  }

  remove(id: string): void {
    if (this.#members.delete(id)) this.#changed()
  }

  setAvailable(id: string, available: boolean): void {
    const member = this.#members.get(id)
    if (member === undefined || member.available === available) return
    this.#members.set(id, { ...member, available })
    this.#changed()
  }

  abstract getNode(key: string): string | undefined

  getNodes(key: string, n: number): string[] {
    return spread(this.candidates(key), n)
  }

  /** Lists the available nodes in order of preference for `key`, starting with its owner. */
  protected abstract candidates(key: string): Iterable<RingMember>

  protected abstract reset(): void

  protected get members(): readonly RingMember[] {
    this.#sorted ??= [...this.#members.values()]
      .map((member) => (member.weight === 0 ? { ...member, available: false } : member))
      .sort((a, b) => (a.id < b.id ? -1 : 1))
    return this.#sorted
  }

  #changed(): void {
    this.#sorted = undefined
    this.reset()
  }
}

/**
 * Picks up to `n` node ids, spread over availability zones. Each pass over the candidates, in order of preference,
 * takes at most one node per zone. A node without a zone counts as its own zone.
 */
export function spread(candidates: Iterable<RingMember>, n: number): string[] {
  const chosen: string[] = []
  let rest = candidates
  while (chosen.length < n) {
    const zones = new Set<string>()
    const passed: RingMember[] = []
    for (const member of rest) {
      if (chosen.length === n) break
      if (zones.has(member.zone)) {
        passed.push(member)
        continue
      }
      if (member.zone !== '') zones.add(member.zone)
      chosen.push(member.id)
    }
    if (passed.length === 0) break
    rest = passed
  }
  return chosen
}
