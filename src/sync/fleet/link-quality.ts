import type { Env } from '../../core/env.ts'
import type { SkerryError } from '../../core/errors.ts'
import { LOSS_WINDOW_MS } from '../../core/fleet/report.ts'
import type { KeyLag } from '../peers/lag.ts'

const MAX_LOSSES = 100

/** Replication lag from which a peer counts as late. */
const LATE_SECONDS = 30

/** Error codes of closed connections that don't indicate a network problem. */
const NOT_A_NETWORK_FAULT = /^SKERRY_(LINK_REPLACED|NODE_REWOUND|STORE_)/

/** Tracks each peer's recent link losses, and for how long it has lagged. */
export class LinkQuality {
  readonly #env: Env
  /** The times of recent disconnects, by peer. The map is ordered by each peer's latest disconnect. */
  readonly #lossesMs = new Map<string, readonly number[]>()
  readonly #lateSinceMs = new Map<string, number>()

  constructor(env: Env) {
    this.#env = env
  }

  of(nodeId: string): { recentLosses: number; lateMs: number } {
    const nowMs = this.#env.monotonicMs()
    const lateMs = Math.round(nowMs - (this.#lateSinceMs.get(nodeId) ?? nowMs))
    return { recentLosses: this.#recent(nodeId).length, lateMs }
  }

  /**
   * Records when a connected peer began to lag far behind. The timestamps of its missing changes can't tell this,
   * because imported or relayed changes are already old on arrival.
   */
  noteLag(nodeId: string, lag: readonly KeyLag[]): void {
    if (lag.every(({ seconds }) => seconds < LATE_SECONDS)) this.#lateSinceMs.delete(nodeId)
    else this.#lateSinceMs.getOrInsertComputed(nodeId, () => this.#env.monotonicMs())
  }

  noteEnd(nodeId: string, error: SkerryError): void {
    this.#lateSinceMs.delete(nodeId)
    const { code: peerCode = '' } = (error.cause ?? {}) as { code?: string }
    if (NOT_A_NETWORK_FAULT.test(error.code) || NOT_A_NETWORK_FAULT.test(peerCode)) return
    const losses = [...this.#recent(nodeId), this.#env.monotonicMs()].slice(-MAX_LOSSES)
    this.#lossesMs.delete(nodeId)
    this.#lossesMs.set(nodeId, losses)
    for (const oldest of this.#lossesMs.keys()) {
      if (this.#recent(oldest).length > 0) break
      this.#lossesMs.delete(oldest)
    }
  }

  #recent(nodeId: string): readonly number[] {
    const sinceMs = this.#env.monotonicMs() - LOSS_WINDOW_MS
    return this.#lossesMs.get(nodeId)?.filter((atMs) => atMs > sinceMs) ?? []
  }
}
