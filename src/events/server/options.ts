import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { isIntervalLength, type IntervalLength } from '../log/interval.ts'
import { resolveOptions, type CoordinatorOptions } from '../options.ts'

/** The event options of a server node: those of `createCoordinator`, and those of the event log. */
export interface ServerEventsOptions extends Omit<
  CoordinatorOptions,
  'id' | 'engine' | 'transport' | 'env'
> {
  /** Length of the log's time partitions; default `P1D`. */
  readonly interval?: IntervalLength | undefined
  /**
   * Delay before a time partition that accepts no more events is announced as closed, in milliseconds; default 10,000.
   * The delay lets pending writes finish.
   */
  readonly closeGraceMs?: number | undefined
  /** Pause between two scrubs of the log for damage, in milliseconds; default one day. */
  readonly scrubIntervalMs?: number | undefined
  /** Directory to which expired events are exported before they are deleted; default: none. */
  readonly exportDirectory?: string | undefined
}

export interface ResolvedServerEvents {
  readonly coordinator: Omit<CoordinatorOptions, 'id' | 'engine' | 'transport' | 'env'>
  readonly interval: IntervalLength
  readonly closeGraceMs: number
  readonly scrubIntervalMs: number | undefined
  readonly exportDirectory: string | undefined
}

/** Default interval between anti-entropy repairs of events on a server. Library use has no periodic repair. */
const SWEEP_INTERVAL_MS = 600_000
const CLOSE_GRACE_MS = 10_000

/**
 * Validates a server's `events` options and adds defaults.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID
 */
export function resolveServerEvents(options: ServerEventsOptions, env: Env): ResolvedServerEvents {
  const {
    interval = 'P1D',
    closeGraceMs = CLOSE_GRACE_MS,
    exportDirectory,
    scrubIntervalMs,
    ...rest
  } = options
  for (const name of ['id', 'engine', 'transport', 'env']) {
    if (name in rest) throw skerryError('OPTION_UNKNOWN', `events.${name}`)
  }
  if (!isIntervalLength(interval)) {
    throw skerryError('OPTION_INVALID', 'interval', interval, 'P1D, PT3H, PT1H, PT15M or PT5M')
  }
  if (!Number.isInteger(closeGraceMs) || closeGraceMs < 0) {
    throw skerryError('OPTION_INVALID', 'closeGraceMs', closeGraceMs, 'a whole number is expected')
  }
  if (exportDirectory !== undefined && rest.retention === undefined) {
    const why = 'it receives the events that retention drops, so set that too'
    throw skerryError('OPTION_INVALID', 'exportDirectory', exportDirectory, why)
  }
  const coordinator = { ...rest, sweepIntervalMs: rest.sweepIntervalMs ?? SWEEP_INTERVAL_MS }
  resolveOptions({ ...coordinator, env })
  return Object.freeze({ coordinator, interval, closeGraceMs, scrubIntervalMs, exportDirectory })
}
