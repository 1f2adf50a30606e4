import { type Env, NS_PER_MS, nsToMs } from '../../core/env.ts'
import { ClockFilter, DRIFT_RATE, RESOLUTION_MS } from './clock-filter.ts'
import type { Ping, Pong } from '../protocol/messages.ts'

/** Limit on unanswered pings. Pongs are matched to them by order. */
const MAX_UNANSWERED = 16

export interface ClockReader {
  readonly env: Pick<Env, 'now' | 'monotonicMs'>
  /** True if the peer is this node's leader. Its corrected time is then measured, not its raw system clock. */
  readonly leads: boolean
  /** Returns this node's wall time, adjusted to agree with the clock of its leader or its peers. */
  time(): bigint
}

/**
 * Measures the offset of one peer's clock with pings, so that this node can correct its own time. Round trips are timed
 * with the monotonic clock, so wall-clock jumps don't distort them.
 *
 * A leader is measured by its corrected time, other peers by their raw system clock. If peers adopted each other's
 * corrections, they could all drift away together.
 */
export class PeerClock {
  roundTripMs = 0
  readonly #reader: ClockReader
  readonly #filter = new ClockFilter()
  readonly #unanswered: { readonly wallNs: bigint; readonly atMs: number }[] = []

  constructor(reader: ClockReader) {
    this.#reader = reader
  }

  /** The peer's clock minus this node's, in nanoseconds; undefined before it was measured. */
  get offsetNs(): bigint | undefined {
    return this.#filter.offsetNs
  }

  /** Makes a ping; undefined while too many are unanswered. */
  ask(): Ping | undefined {
    if (this.#unanswered.length >= MAX_UNANSWERED) return undefined
    const { env } = this.#reader
    const wallNs = env.now()
    this.#unanswered.push({ wallNs, atMs: env.monotonicMs() })
    return { kind: 'ping', clock: wallNs }
  }

  answer(): Pong {
    return { kind: 'pong', clock: this.#reader.env.now(), time: this.#reader.time() }
  }

  /** Measures the clock offset by a ping's answer. False if no ping was pending, or the local clock jumped. */
  note({ clock, time }: Pong): boolean {
    const { env, leads } = this.#reader
    const asked = this.#unanswered.shift()
    if (asked === undefined) return false
    const wallNs = env.now()
    const atMs = env.monotonicMs()
    const roundTripMs = atMs - asked.atMs
    this.roundTripMs = roundTripMs
    const setMs = Math.abs(nsToMs(wallNs - asked.wallNs) - roundTripMs)
    if (setMs > RESOLUTION_MS + roundTripMs * DRIFT_RATE) return false
    const halfNs = BigInt(Math.round((roundTripMs * Number(NS_PER_MS)) / 2))
    const offsetNs = (leads ? time : clock) - (wallNs - halfNs)
    this.#filter.note({ offsetNs, roundTripMs, atMs })
    return true
  }
}
