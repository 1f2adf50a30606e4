import type { Worker } from '../../cluster/work/worker.ts'
import { skerryError } from '../../core/errors.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import type { StoredEvent } from '../reading/reader.ts'

export interface ConsumedEvent extends StoredEvent {
  /** The fencing token under which this member owns the event; only with the option `worker`. */
  readonly epoch?: number
}

/** Handles one event. Events are delivered sequentially, and an event is redelivered if the handler fails. */
export type EventHandler = (event: ConsumedEvent) => unknown

/** Handles one or more events in key order. The whole batch is redelivered if the handler fails. */
export type BatchHandler = (events: ConsumedEvent[]) => unknown

export interface ConsumeOptions {
  /** The first key or ISO 8601 time, inclusive. A later value at a restart skips nothing. Default: the oldest event. */
  readonly from?: string | undefined
  /** Polling interval for new events, in milliseconds; default 1,000. */
  readonly pollMs?: number | undefined
  /** Interval between rechecks for events that the polls have missed, in milliseconds; default 600,000. */
  readonly lateMs?: number | undefined
  /**
   * This member's worker. The members that run the consumer then share its progress, and take over from each other.
   * Default: the consumer and its progress stay on this node.
   * @example
   * events.consume('totals', total, { worker: cluster.worker(id), by: 'device' })
   */
  readonly worker?: Worker | undefined
  /**
   * True lets each member that runs the consumer handle all events, as for a cache of its own. Default: without
   * `worker`, only one member handles them, and the consumers of this name on the others wait.
   */
  readonly perNode?: boolean | undefined
  /** With `worker`, the top-level field whose value chooses an event's member. Default: one member handles all events. */
  readonly by?: string | undefined
  /**
   * Gets an event at which the handler has failed `maxAttempts` times, with the last error. The event then counts as
   * handled, unless this throws too. Default: the event is retried forever.
   */
  readonly deadLetter?: ((event: ConsumedEvent, error: unknown) => unknown) | undefined
  /**
   * True lets the nodes keep the keys of such events, with or without `deadLetter`. The commands `skerry events
   * dead-letters`, `replay` and `discard` then work on them. Default false.
   */
  readonly keepDeadLetters?: boolean | undefined
  /** The number of attempts at a single event before it becomes a dead letter; default 10. */
  readonly maxAttempts?: number | undefined
}

export interface ConsumeBatchesOptions extends ConsumeOptions {
  /** The most events in one call of the handler, from 1 to 10,000; default 500. */
  readonly batchSize?: number | undefined
}

export const BATCH_SIZE = 500
export const MAX_BATCH_SIZE = 10_000

/**
 * Checks the options for sharing and dead letters.
 * @throws SKERRY_CALL_MISTAKEN, SKERRY_OPTION_INVALID
 */
export function checkDelivery(options: ConsumeOptions): void {
  const { by, maxAttempts, worker, deadLetter, keepDeadLetters, perNode = false } = options
  if (typeof perNode !== 'boolean') refuseMistake("'perNode' must be true or false")
  if (perNode && worker)
    refuseMistake("a consumer with 'worker' is shared, so it can't be 'perNode'")
  if (keepDeadLetters && keepDeadLetters !== true)
    refuseMistake("'keepDeadLetters' must be true or false")
  if (worker !== undefined && typeof worker?.countUnattendedKeys !== 'function')
    refuseMistake("'worker' is no worker; give cluster.worker(id)")
  if (deadLetter !== undefined && typeof deadLetter !== 'function')
    refuseMistake("'deadLetter' can't be called; give a function")
  if (by !== undefined) {
    if (!worker) refuseMistake("'by' needs 'worker', or this node would handle all events")
    if (typeof by !== 'string' || by === '')
      throw skerryError('OPTION_INVALID', 'by', by, 'give the name of a field of the events')
  }
  if (maxAttempts === undefined) return
  if (!deadLetter && !keepDeadLetters)
    refuseMistake("'maxAttempts' needs 'deadLetter', or an event would be retried forever")
  if (!Number.isInteger(maxAttempts) || maxAttempts < 1)
    throw skerryError('OPTION_INVALID', 'maxAttempts', maxAttempts, 'give a whole number from 1 on')
}
