import { httpUrl } from '../../../core/address.ts'
import { type Env, nsToMs } from '../../../core/env.ts'
import { STATUS_PATH } from '../../../core/path.ts'
import { State } from '../../../state/state.ts'
import { LocalStore } from '../../../store/local.ts'
import { MemoryEngine } from '../../../store/memory.ts'
import type { PivotStatus as Status } from '../pivot.ts'
import type { ResolvedKey } from '../../../server/options/keys.ts'
import type { Sync } from '../../../sync/sync.ts'
import { peerName } from '../protocol/address.ts'
import type { SyncStatus } from '../../../sync/status.ts'

/** Formats nanoseconds as RFC 3339; null for 0. */
export function timeText(nanoseconds: bigint): string | null {
  if (nanoseconds === 0n) return null
  return new Date(nsToMs(nanoseconds)).toISOString()
}

export function nodesJson({ nodes }: Status): string {
  return JSON.stringify(nodes.map(nodeHealth))
}

function nodeHealth({ lastCheck, ...health }: Status['nodes'][number]) {
  return { ...health, lastCheck: timeText(lastCheck) }
}

export function pivotStatus({ nodes, leaders, peers, ...rest }: Status) {
  return {
    nodes: nodes.map(nodeHealth),
    ...rest,
    peers: peers.map(({ name, keys, since }) => ({ peer: name, keys, since: timeText(since) })),
    leaders: leaders.map(({ keys, lastError, lastCheck, ...leader }) => ({
      ...leader,
      lastCheck: timeText(lastCheck),
      lastError: lastError ?? null,
      keys: keys.map(({ lastEntry, undeliverable, ...key }) => ({
        ...key,
        lastEntry: lastEntry === undefined ? null : lastEntry.toString(),
        undeliverable: {
          count: undeliverable.count,
          named: undeliverable.named.map(({ since, ...one }) => ({
            ...one,
            since: timeText(since),
          })),
        },
      })),
    })),
  }
}

/** Limit on the paths and globs whose replication lag the status shows for one peer. */
const MAX_SHOWN_LAGS = 100

function linkedPeer({ peer, linked, forgotten, lag }: SyncStatus['peers'][number]) {
  if (forgotten) return []
  const behind = lag.filter(({ entries, more }) => entries > 0 || more)
  return [{ peer, linked, lag: behind.slice(0, MAX_SHOWN_LAGS) }]
}

/** The parts of the native links that the board shows. */
type Links = Pick<Sync, 'peers' | 'addresses'>

type Standing = (
  status: Status,
  links: Links | undefined,
) => { role: string; pivotHealthy: boolean }

/** Returns a function that reports, in pivot's terms, the node's role and whether it reaches all its leaders. */
export function standingOf(keys: readonly ResolvedKey[], nativeLink: boolean): Standing {
  const urls = new Set(keys.map(({ leader }) => leader))
  const leads = urls.delete(undefined)
  const role = urls.size === 0 ? 'pivot' : leads ? 'mixed' : 'node'
  return ({ leaders, peers }, links) => {
    const isFollowed = ({ leader, active }: Status['leaders'][number]) =>
      active || !nativeLink || peers.some(({ name }) => name === peerName(leader))
    const followed = leaders.filter(isFollowed)
    const dialers = links?.addresses.linked.filter(
      ({ url, leads }) => leads || urls.has(httpUrl(url)),
    )
    const areLinked = dialers?.every(({ link }) => link?.open) ?? urls.size === 0
    return { role, pivotHealthy: areLinked && followed.every(({ healthy }) => healthy) }
  }
}

/** Minimum interval between updates of the published status. */
const PUBLISH_INTERVAL_MS = 100

/**
 * Publishes the replication status as an entry, so that clients can read and watch it like other data. It lives in a
 * separate in-memory store, and is not replicated.
 */
export class StatusBoard {
  readonly state: State
  readonly #store: LocalStore
  readonly #env: Env
  readonly #status: () => Status
  readonly #standing: Standing
  #links: () => Links | undefined = () => undefined
  #cancelPublish: (() => void) | undefined
  #closed = false

  static async open(env: Env, status: () => Status, standing: Standing): Promise<StatusBoard> {
    const store = await LocalStore.open(new MemoryEngine(), env)
    const board = new StatusBoard(store, env, status, standing)
    await board.#publish()
    return board
  }

  constructor(store: LocalStore, env: Env, status: () => Status, standing: Standing) {
    this.#store = store
    this.#env = env
    this.#status = status
    this.#standing = standing
    this.state = new State({ store, env })
  }

  followLinks(links: () => Links): void {
    this.#links = links
    this.changed()
  }

  keysWith(nodeId: string): readonly string[] {
    return this.#links()?.peers.find(({ peer }) => peer === nodeId)?.keys ?? []
  }

  changed(): void {
    if (this.#closed) return
    this.#cancelPublish ??= this.#env.setTimer(PUBLISH_INTERVAL_MS, () => {
      this.#cancelPublish = undefined
      // The write fails only after the store is closed.
      this.#publish().catch(() => undefined)
    })
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#cancelPublish?.()
    this.state.close()
    await this.#store.close()
  }

  async #publish(): Promise<void> {
    const [status, links] = [this.#status(), this.#links()]
    const linkedPeers = links?.peers.flatMap(linkedPeer) ?? []
    const text = JSON.stringify({
      ...this.#standing(status, links),
      ...pivotStatus(status),
      linkedPeers,
    })
    await this.#store.write([
      { path: STATUS_PATH, decide: (stored) => (stored?.data === text ? undefined : text) },
    ])
  }
}
