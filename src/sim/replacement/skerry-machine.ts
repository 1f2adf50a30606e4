import type { Env } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import { Remote } from '../../features/pivot/following/remote.ts'
import { Pivot } from '../../features/pivot/pivot.ts'
import {
  type HttpAnswer,
  isSkerryAgent,
  ORIGINATOR_HEADER,
} from '../../features/pivot/protocol/http.ts'
import { pivotKey } from '../../features/pivot/protocol/keys.ts'
import { PivotPeers } from '../../features/pivot/protocol/peers.ts'
import { LocalStore } from '../../store/local.ts'
import type { Store } from '../../store/store.ts'
import { DEFAULT_TOMBSTONE_TTL_MS } from '../../sync/options.ts'
import type { Transport } from '../../sync/protocol/transport.ts'
import { Sync } from '../../sync/sync.ts'
import type { Disk } from '../disk.ts'
import { simulatedEnv, WallClock } from '../env.ts'
import { Process } from '../process.ts'
import type { PeerRequest } from './go-server.ts'
import type { Http } from './http.ts'
import type { Ledger } from './ledger.ts'
import { LEADER, type Machine, NODES, PORT, USERS } from './machine.ts'

const LEADER_URL = `http://${LEADER}:${PORT}`
const KEYS = [USERS, NODES]

export interface SkerryPlan {
  readonly host: string
  readonly nodeId: string
  readonly disk: Disk
}

/** A simulated Skerry node that speaks both its own protocol and that of the Go servers. */
export class SkerryMachine implements Machine {
  readonly plan: SkerryPlan
  readonly host: string
  readonly #http: Http
  readonly #ledger: Ledger
  readonly #process: Process
  #store: Store | undefined

  constructor(plan: SkerryPlan, http: Http, ledger: Ledger) {
    this.plan = plan
    this.host = plan.host
    this.#http = http
    this.#ledger = ledger
    this.#process = new Process(http.network.world, plan.host)
    void this.#boot()
  }

  async write(path: string, data: string | null): Promise<void> {
    if (this.#store === undefined || (data === null && this.data(path) === undefined)) return
    const write = this.#ledger.record({ host: this.host, path, data, mustSurvive: false })
    const [written] = await this.#store.write([{ path, decide: () => data }])
    if (written?.changed) write.isAtSkerry = true
  }

  data(path: string): string | undefined {
    return this.plan.disk.shown(path)?.data ?? undefined
  }

  kill(): void {
    this.#store = undefined
    this.#http.kill(this.#process)
    this.plan.disk.crash()
  }

  async #boot(): Promise<void> {
    const process = this.#process
    const { network } = this.#http
    const { world } = network
    const { disk, nodeId } = this.plan
    const env = simulatedEnv(world, process, new WallClock(world), world.random.fork())
    const store = await LocalStore.open(disk.open(process), env, { nodeId })
    store.watch(({ changes }) => changes.forEach(({ entry }) => this.#ledger.stored(entry)))
    const peers = new PivotPeers(store)
    const pivot = this.#pivot(store, env, peers)
    await pivot.open()
    const sync = new Sync({
      ...{ store, env, keys: KEYS, unlinkedPeers: peers, transport: this.#transport(pivot) },
      ...(this.host !== LEADER && { leader: LEADER_URL }),
    })
    this.#http.listen({ process, answer: (request, from) => answer(pivot, request, from) })
    network.listen(`http://${this.host}:${PORT}`, { process, accept: (one) => sync.accept(one) })
    this.#store = store
    await pivot.start()
    sync.start()
  }

  #pivot(store: Store, env: Env, peers: PivotPeers): Pivot {
    const http = this.#http.client(this.#process)
    return new Pivot({
      ...{ env, peers, nodeHttp: http, leaderHttp: http, extraNodes: [], syncAtStart: true },
      keys: KEYS.map((key) => pivotKey(key, store, this.host === LEADER ? undefined : LEADER_URL)),
      nodesKey: { path: NODES, store },
      sharedWith: () => KEYS,
      own: () => `${this.host}:${PORT}`,
      checkIntervalMs: 3000,
      pollIntervalMs: 30_000,
      keepRemovedMs: DEFAULT_TOMBSTONE_TTL_MS,
    })
  }

  /**
   * Returns the transport to the leader. Like a real node, it uses the legacy Go servers' HTTP protocol until the
   * leader offers Skerry's own.
   */
  #transport(pivot: Pivot): Transport {
    const leader = new Remote(this.#http.client(this.#process), LEADER_URL, () => undefined)
    const links = this.#http.network.transport(this.#process)
    return {
      dial: async (url) => {
        const channel = (await leader.version()).offersLink ? await links.dial(url) : undefined
        await pivot.follow(url, channel === undefined)
        if (channel === undefined) throw new Error('it takes no native links')
        return channel
      },
    }
  }
}

async function answer(pivot: Pivot, request: PeerRequest, from: string): Promise<HttpAnswer> {
  try {
    return { status: 200, body: await route(pivot, request, from) }
  } catch (error) {
    if (error instanceof SkerryError) return { status: error.status, body: error.message }
    throw error
  }
}

/** Handles an HTTP request of the legacy Go protocol (pivot) as a real node does, but without access control. */
async function route(pivot: Pivot, request: PeerRequest, address: string): Promise<string> {
  const { method, headers = {}, body = '' } = request
  const { pathname, searchParams } = new URL(request.url)
  const [, , name, ...rest] = pathname.split('/')
  const target = rest.join('/')
  const caller = { address, isSkerry: isSkerryAgent(headers['user-agent']) }
  const originator = headers[ORIGINATOR_HEADER]
  if (name === 'version') return '{"protocol":"2.0","skerry":{"link":true}}'
  if (name === 'activity') {
    const { lastEntry, place } = await pivot.activity(target, caller)
    return `{"lastEntry":${lastEntry},"place":"${place}"}`
  }
  if (name === 'synchronize') await pivot.pull(searchParams.get('key') ?? undefined)
  if (name !== 'pivot') return ''
  if (method === 'GET') {
    const since = searchParams.get('since') ?? undefined
    return (await pivot.read(target, originator, { caller, since }))!
  }
  if (method === 'DELETE') {
    await pivot.delete(rest.slice(0, -1).join('/'), BigInt(rest.at(-1)!), originator, caller)
    return ''
  }
  const { deleted, hidden } = await pivot.post(target, body, { caller, originator })
  return deleted === undefined ? JSON.stringify({ hidden }) : `{"deleted":${deleted}}`
}
