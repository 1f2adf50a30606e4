import { SkerryError } from '../../../core/errors.ts'
import type { PlacedPeer } from './peers.ts'

export type LocalNode = {
  readonly id: string
  readonly zone: undefined
  readonly region: undefined
  readonly available: true
}

export type WriteNode = PlacedPeer | LocalNode

/**
 * The outcome of a replica write. `down`: the node was not contacted. `conflict`: it has a different event at the
 * key.
 */
export type Outcome = 'pending' | 'ok' | 'failed' | 'conflict' | 'silent' | 'down'

/** Receives the nodes' replies to replica writes. */
export interface AttemptHost {
  take(attempt: Attempt, error: unknown): void
}

/**
 * A request to one node to store one replica. A class instead of closures, since these allocations dominate the
 * cost of a put.
 */
export class Attempt {
  readonly node: WriteNode
  /** For a write to a substitute node: the failed attempt that it replaces. Otherwise this attempt itself. */
  readonly original: Attempt
  readonly startedMs: number
  outcome: Outcome = 'pending'
  /** True once the intended node or a substitute has the replica. Set on the original only. */
  isFilled = false
  readonly #host: AttemptHost

  /** @param original the attempt being replaced, if `node` is a substitute */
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

  /** True if this is an intended node that failed, timed out or is down. */
  get isMissed(): boolean {
    const { outcome } = this
    const isGivenUp = outcome === 'failed' || outcome === 'silent' || outcome === 'down'
    return isGivenUp && !this.isSubstitute
  }

  /** Records the node's reply: an error, or undefined for success. May be called twice. */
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

/** True if a node refused an event because it is below the node's retention cutoff. */
export function isExpired(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_EVENTS_EXPIRED'
}

/** True if a node refused an event because it has a different one under the same key. */
export function isConflict(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_EVENTS_CONFLICT'
}
