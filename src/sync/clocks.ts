import { DEFAULT_MAX_CLOCK_DRIFT_MS } from '../core/hlc.ts'
import { nsToMs } from '../core/env.ts'
import type { SyncEvent } from './event.ts'
import type { Link } from './link/link.ts'
import type { SyncOptions } from './options.ts'
import { ClockOffsets } from './clock/offsets.ts'

/** A clock drift warning ends below this fraction of the allowed drift. The margin prevents flapping. */
const STEADY_SHARE = 0.5

/** Corrects the store's clock from the measured offsets of peers' clocks. Reports peers whose clocks drift. */
export class PeerClocks {
  readonly #options: SyncOptions
  readonly #emit: (event: SyncEvent) => void
  readonly #offsets = new ClockOffsets()
  /** The ids of the peers whose clocks differ from this node's by more than `maxClockDriftMs`. */
  readonly #drifted = new Set<string>()
  #restamping: Promise<unknown> | undefined

  constructor(options: SyncOptions, emit: (event: SyncEvent) => void) {
    this.#options = options
    this.#emit = emit
  }

  /** Records a peer's measured clock offset, and updates the correction applied to this node's clock. */
  note({ peer, leads, clockOffsetNs }: Link): void {
    if (peer === undefined || clockOffsetNs === undefined) return
    // The other peers' offsets were measured before any local clock jump.
    this.#offsets.shift(-(this.#options.onClockMeasured?.() ?? 0n))
    this.#offsets.note(peer.nodeId, clockOffsetNs, leads)
    this.#options.store.correctClock(this.#offsets.correction())
    this.#checkDrift(peer.nodeId, nsToMs(clockOffsetNs))
  }

  /** Gives corrected timestamps to unacknowledged local writes that were made while the clock was ahead. */
  async restamp(): Promise<void> {
    // Restamping scans the whole store, so concurrent callers share one run.
    this.#restamping ??= this.#options.store.restamp().finally(() => (this.#restamping = undefined))
    await this.#restamping
  }

  #checkDrift(peer: string, clockOffsetMs: number): void {
    const { maxClockDriftMs = DEFAULT_MAX_CLOCK_DRIFT_MS } = this.#options
    const offMs = Math.abs(clockOffsetMs)
    const drifted = this.#drifted.has(peer)
    if (!drifted && offMs > maxClockDriftMs) {
      this.#drifted.add(peer)
      this.#emit({ type: 'drifted', peer, clockOffsetMs })
    } else if (drifted && offMs < maxClockDriftMs * STEADY_SHARE) {
      this.#drifted.delete(peer)
      this.#emit({ type: 'steadied', peer, clockOffsetMs })
    }
  }
}
