import { DEFAULT_MAX_CLOCK_DRIFT_MS } from '../../core/hlc.ts'
import { NS_PER_MS } from '../../core/env.ts'
import type { Store } from '../../store/store.ts'
import type { SyncEvent } from '../event.ts'
import { ClockOffsets } from './offsets.ts'

/** A drifted clock counts as right again below this fraction of the limit, so that the warning does not flap. */
const STEADY_SHARE = 0.5

interface ClockOptions {
  /** The store whose clock is corrected. */
  readonly store: Store
  /** Clock offset above which drift is reported. Default 60,000 ms. */
  readonly maxClockDriftMs?: number | undefined
  /**
   * Called on each measurement, before the store's clock is corrected. Returns the local clock's jump since the last
   * call, in nanoseconds. Default: 0.
   */
  readonly onClockMeasured?: (() => bigint) | undefined
}

/** A link's measurement of its peer's clock. */
interface MeasuredClock {
  readonly peer: { readonly nodeId: string } | undefined
  /** True if the peer is the leader, whose time is the reference. */
  readonly leads: boolean
  /** Undefined before the first measurement. */
  readonly clockOffsetNs: bigint | undefined
}

/** Corrects the store's clock by the peers' clocks, and reports those that drift. */
export class PeerClocks {
  readonly #store: Store
  readonly #maxDriftMs: number
  readonly #emit: (event: SyncEvent) => void
  readonly #measured: () => bigint
  readonly #offsets = new ClockOffsets()
  /** Peers whose offset exceeds the allowed drift. */
  readonly #drifted = new Set<string>()
  #restamping: Promise<unknown> | undefined

  constructor(options: ClockOptions, emit: (event: SyncEvent) => void) {
    this.#store = options.store
    this.#maxDriftMs = options.maxClockDriftMs ?? DEFAULT_MAX_CLOCK_DRIFT_MS
    this.#emit = emit
    this.#measured = options.onClockMeasured ?? (() => 0n)
  }

  /** Records a link's measurement, and corrects the store's clock. */
  note({ peer, leads, clockOffsetNs }: MeasuredClock): void {
    if (peer === undefined || clockOffsetNs === undefined) return
    // The other peers' offsets were measured before any local clock jump.
    this.#offsets.shift(-this.#measured())
    this.#offsets.note(peer.nodeId, clockOffsetNs, leads)
    this.#store.correctClock(this.#offsets.correction())
    this.#checkDrift(peer.nodeId, offsetMs(clockOffsetNs))
  }

  /** Restamps local writes made while the clock was ahead. */
  async restamp(): Promise<void> {
    // Restamping scans the whole store, so concurrent callers share one run.
    this.#restamping ??= this.#store.restamp().finally(() => (this.#restamping = undefined))
    await this.#restamping
  }

  #checkDrift(peer: string, clockOffsetMs: number): void {
    const offMs = Math.abs(clockOffsetMs)
    const drifted = this.#drifted.has(peer)
    if (!drifted && offMs > this.#maxDriftMs) {
      this.#drifted.add(peer)
      this.#emit({ type: 'drifted', peer, clockOffsetMs })
    } else if (drifted && offMs < this.#maxDriftMs * STEADY_SHARE) {
      this.#drifted.delete(peer)
      this.#emit({ type: 'steadied', peer, clockOffsetMs })
    }
  }
}

export function offsetMs(offsetNs: bigint): number {
  return Number(offsetNs / NS_PER_MS)
}
