import { SkerryError } from '../../core/errors.ts'
import type { PlacedPeer } from './peers.ts'

export type LocalNode = {
  readonly id: string
  readonly zone: undefined
  readonly region: undefined
  readonly available: true
  readonly address?: undefined
}

export type WriteNode = PlacedPeer | LocalNode

/**
 * The outcome of writing a replica to one node. `silent`: it timed out. `down`: the node was not
 * contacted. `conflict`: it has a different event under the key.
 */
export type Outcome = 'pending' | 'ok' | 'failed' | 'conflict' | 'silent' | 'down'

/** Receives the nodes' replies to replica writes. */
export interface AttemptHost {
  take(attempt: Attempt, error: unknown): void
}

/** One request to one node to store a replica. It is a class to save the allocation of closures for each put. */
export class Attempt {
  readonly node: WriteNode
  /** The attempt on the replica's intended node: this one, or the failed attempt that this one substitutes for. */
  readonly original: Attempt
  readonly startedMs: number
  outcome: Outcome = 'pending'
  /** True once the replica is stored, by its intended node or by a substitute. Set only on the first attempt. */
  isFilled = false
  /** True if the node has refused because it is being decommissioned. It then gets no hint. */
  isDeclined = false
  readonly #host: AttemptHost

  /**
   * Starts tracking a replica write to `node`.
   * @param original the failed attempt that this one replaces, if any
   */
  constructor(host: AttemptHost, node: WriteNode, startedMs: number, original?: Attempt) {
    this.#host = host
    this.node = node
    this.startedMs = startedMs
    this.original = original ?? this
  }

  get onBehalfOf(): string | undefined {
    return this.original === this ? undefined : this.original.node.id
  }

  get isSubstitute(): boolean {
    return this.original !== this
  }

  /** True if the replica's intended node failed, timed out or was down. Always false for a substitute node. */
  get isMissed(): boolean {
    const { outcome } = this
    const isGivenUp = outcome === 'failed' || outcome === 'silent' || outcome === 'down'
    return isGivenUp && !this.isSubstitute && !this.isDeclined
  }

  /** Records the node's reply: an error, or undefined for success. Only the first reply counts. */
  answer(error?: unknown): void {
    this.#host.take(this, error)
  }
}

export const DOWN = Symbol('down')

/** Maps the error of a replica write to its outcome. */
export function outcomeOf(error: unknown): Outcome {
  if (error === DOWN) return 'down'
  return isConflict(error) ? 'conflict' : 'failed'
}

/** True if a node refused an event because it is older than the retention period. */
export function isExpired(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_EVENTS_EXPIRED'
}

/** True if a node refused an event because it is being decommissioned. */
export function isLeaving(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_EVENTS_LEAVING'
}

/** True if a node refused an event because it has a different one under the same key. */
export function isConflict(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_EVENTS_CONFLICT'
}
