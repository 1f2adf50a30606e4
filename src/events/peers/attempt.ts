import { SkerryError } from '../../core/errors.ts'
import type { PlacedPeer } from './peers.ts'

/** This node, in the same terms as its peers. */
export type LocalNode = {
  readonly id: string
  readonly zone: undefined
  readonly region: undefined
  readonly available: true
}

/** A node that a replica is sent to; without `peer` it is this one. */
export type WriteNode = PlacedPeer | LocalNode

/**
 * The answer of a node. `down`: it was never asked. `conflict`: it holds another event under that
 * key.
 */
export type Outcome = 'pending' | 'ok' | 'failed' | 'conflict' | 'silent' | 'down'

/** Takes the answers of nodes. */
export interface AttemptHost {
  take(attempt: Attempt, error: unknown): void
}

/**
 * A request to one node to store one replica. A class instead of closures, since these allocations dominate the
 * cost of a put.
 */
export class Attempt {
  readonly node: WriteNode
  /** The attempt at the intended node; differs from this one only for a substitute. */
  readonly original: Attempt
  readonly startedMs: number
  outcome: Outcome = 'pending'
  /** True once the intended node or a substitute has the replica. Set on the original only. */
  isFilled = false
  readonly #host: AttemptHost

  /** @param original left out, if the replica is meant for `node` */
  constructor(host: AttemptHost, node: WriteNode, startedMs: number, original?: Attempt) {
    this.#host = host
    this.node = node
    this.startedMs = startedMs
    this.original = original ?? this
  }

  /** The node this one stands in for, if it is a substitute. */
  get onBehalfOf(): string | undefined {
    return this.original === this ? undefined : this.original.node.id
  }

  get isSubstitute(): boolean {
    return this.original !== this
  }

  /** Whether the node was meant to have the event and is not known to. */
  get isMissed(): boolean {
    const { outcome } = this
    const isGivenUp = outcome === 'failed' || outcome === 'silent' || outcome === 'down'
    return isGivenUp && !this.isSubstitute
  }

  /** Takes the node's answer: an error, or nothing for success. May be called twice. */
  answer(error?: unknown): void {
    this.#host.take(this, error)
  }
}

/** The error of a node that is not asked, because it is known to be down. */
export const DOWN = Symbol('down')

/** The outcome that an error of a node stands for. */
export function outcomeOf(error: unknown): Outcome {
  if (error === DOWN) return 'down'
  return isConflict(error) ? 'conflict' : 'failed'
}

/** True if a node refused because it has dropped the interval of the event. */
export function isExpired(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_EVENTS_EXPIRED'
}

/** Whether a node refused because it holds another event under the same key. */
export function isConflict(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_EVENTS_CONFLICT'
}
