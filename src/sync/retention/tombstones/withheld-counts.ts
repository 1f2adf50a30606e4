import type { Env } from '../../../core/env.ts'
import { withheldVersions } from '../../../store/reading.ts'
import type { Store } from '../../../store/store.ts'

const MAX_NAMED = 100

/** Interval for recounting each peer's withheld versions. Their counts may change while the total stays the same. */
const RECOUNT_MS = 60_000

/** Summarises one peer's versions that are withheld for operator review, as they may revive deleted entries. */
export interface WithheldFromPeer {
  readonly count: number
  /** Up to `MAX_NAMED` paths of the versions that were received from this peer and withheld. */
  readonly named: readonly string[]
}

export const NOTHING_WITHHELD: WithheldFromPeer = { count: 0, named: [] }

/** Counts each peer's withheld versions, which await an operator's review. Shared by all connections. */
export class WithheldCounts {
  readonly #store: Store
  readonly #env: Env
  #peers: ReadonlyMap<string, WithheldFromPeer> = new Map()
  /** The number of withheld versions when the per-peer counts were computed. A change triggers a recount. */
  #totalAtLastCount = 0
  #countedAtMs = 0
  #counting: Promise<void> | undefined

  constructor(store: Store, env: Env) {
    this.#store = store
    this.#env = env
  }

  of(peer: string): WithheldFromPeer {
    return this.#store.withheldCount === 0
      ? NOTHING_WITHHELD
      : (this.#peers.get(peer) ?? NOTHING_WITHHELD)
  }

  /** Recounts the withheld versions from each peer, if their total has changed or the last count is old. */
  async refresh(): Promise<void> {
    const { withheldCount } = this.#store
    const isOld = this.#env.monotonicMs() - this.#countedAtMs >= RECOUNT_MS
    if (withheldCount === this.#totalAtLastCount && (withheldCount === 0 || !isOld)) return
    this.#counting ??= this.#count().finally(() => (this.#counting = undefined))
    await this.#counting
  }

  async #count(): Promise<void> {
    const { withheldCount } = this.#store
    const peers = new Map<string, { count: number; named: string[] }>()
    for await (const { entry, peer } of withheldVersions(this.#store)) {
      const of = peers.get(peer) ?? { count: 0, named: [] }
      of.count++
      if (of.named.length < MAX_NAMED) of.named.push(entry.path)
      peers.set(peer, of)
    }
    this.#peers = peers
    this.#totalAtLastCount = withheldCount
    this.#countedAtMs = this.#env.monotonicMs()
  }
}
