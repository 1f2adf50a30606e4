import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { PeerTls } from '../../server/access/tls.ts'
import type { PeerHeaders } from '../../server/trust/credentials.ts'
import type { Loss } from '../../store/engine.ts'
import { LocalStore } from '../../store/local.ts'
import { openEngine } from '../../store/sqlite.ts'
import { Agents } from '../../runtime/http.ts'
import { type KeeperMessage, type KeeperReply, readKeeperReply } from '../keepers/messages.ts'
import { ReplicatedRegistry } from '../keepers/registry.ts'
import { RowStore } from '../keepers/row-store.ts'
import type { ResolvedClusterOptions } from '../options.ts'
import { postToRegistry, type RemoteOptions } from '../registry/remote.ts'

/** Timeout of a Raft message. The next heartbeat retries. */
const TIMEOUT_MS = 800
/** The slowest line that a message gets time for: 512 kbit/s. */
const CHARACTERS_PER_MS = 64
const SNAPSHOT_TIMEOUT_MS = 30_000
const REPLY_BYTES_MAX = 65_536

interface LocalKeeperOptions {
  readonly env: Env
  readonly options: ResolvedClusterOptions
  readonly directory: string | undefined
  readonly headers: PeerHeaders
  readonly tls: PeerTls | undefined
  readonly failed: (error: unknown) => void
}

/** This node's Raft replica of the cluster registry, and the store in which the replica is saved. */
export interface LocalKeeper {
  readonly registry: ReplicatedRegistry
  readonly store: LocalStore
  close(): Promise<void>
}

/**
 * Starts this node's replica of the Raft-replicated cluster registry.
 * @param own this node's address
 * @param all the addresses of all registry nodes
 * @throws SKERRY_OPTION_INVALID without a data directory: a node that forgets its vote could help elect two leaders
 */
export async function startLocalKeeper(
  { env, options, directory, headers, tls, failed }: LocalKeeperOptions,
  own: string,
  all: readonly string[],
): Promise<LocalKeeper> {
  if (directory === undefined) {
    const why = 'nodes that keep the registry together need a data directory'
    throw skerryError('OPTION_INVALID', 'registry', all.join(), why)
  }
  const engine = await openEngine(directory)
  const losses: Loss[] = []
  engine.watchLoss?.((loss) => losses.push(loss))
  const store = await LocalStore.open(engine, env)
  const rows = new RowStore(store)
  const agents = new Agents()
  const { name, slots, leaseMs } = options
  const registry = new ReplicatedRegistry({
    ...{ env, id: own, peers: all.filter((url) => url !== own), slots, leaseMs, failed },
    rows,
    ask: (url, message) => askKeeper({ url, name, headers, tls }, message, agents),
  })
  const close = async (): Promise<void> => {
    await registry.close()
    agents.destroy()
    await store.close()
  }
  try {
    for (const { isOfAnyAge } of losses) {
      await rows.markSetBack({ hasHoles: isOfAnyAge || (await rows.read()).hasHoles === true })
    }
    await registry.start()
  } catch (error) {
    await close()
    throw error
  }
  return { registry, store, close }
}

async function askKeeper(
  peer: RemoteOptions,
  message: KeeperMessage,
  agents: Agents,
): Promise<KeeperReply> {
  const body = JSON.stringify(['keeper', message])
  const waitMs = message.type === 'replace' ? SNAPSHOT_TIMEOUT_MS : TIMEOUT_MS
  const timeoutMs = waitMs + Math.floor(body.length / CHARACTERS_PER_MS)
  const reply = await postToRegistry({ ...peer, timeoutMs }, body, agents, REPLY_BYTES_MAX)
  if (reply.status !== 200) throw skerryError('REGISTRY_UNAVAILABLE', `${peer.url}: ${reply.body}`)
  const [answer] = JSON.parse(reply.body) as unknown[]
  return readKeeperReply(answer)
}
