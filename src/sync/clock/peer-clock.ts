import { type Env, NS_PER_MS } from '../../core/env.ts'
import { ClockFilter, DRIFT_RATE, RESOLUTION_MS } from './clock-filter.ts'
import type { Ping, Pong } from '../protocol/messages.ts'

/** Limit on unanswered pings. Pongs are matched to them by order. */
const MAX_UNANSWERED = 16

export interface ClockReader {
  readonly env: Pick<Env, 'now' | 'monotonicMs'>
  /** True if the peer is this node's leader. Pings then measure the peer's corrected time, not its raw clock. */
  readonly leads: boolean
  /** This node's time, corrected by its leader or peers. */
  time(): bigint
}

/**
 * Measures one peer's clock by pings. Round trips use the monotonic clock, so setting a wall clock does not affect
 * them.
 *
 * Ordinary peers are measured by their raw clocks, since corrected clocks could all drift to a wrong time together. A
 * leader is measured by its corrected time.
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

  /** Records a pong; false if it is unsolicited or the local clock was set meanwhile. */
  note({ clock, time = clock }: Pong): boolean {
    const { env, leads } = this.#reader
    const asked = this.#unanswered.shift()
    if (asked === undefined) return false
    const wallNs = env.now()
    const atMs = env.monotonicMs()
    const roundTripMs = atMs - asked.atMs
    this.roundTripMs = roundTripMs
    const setMs = Math.abs(Number((wallNs - asked.wallNs) / NS_PER_MS) - roundTripMs)
    if (setMs > RESOLUTION_MS + roundTripMs * DRIFT_RATE) return false
    const halfNs = BigInt(Math.round((roundTripMs * Number(NS_PER_MS)) / 2))
    const offsetNs = (leads ? time : clock) - (wallNs - halfNs)
    this.#filter.note({ offsetNs, roundTripMs, atMs })
    return true
  }
}
