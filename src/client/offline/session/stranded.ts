import { clientError } from '../../error.ts'
import type { Stranded } from '../../status.ts'
import type { OfflineHost } from '../host.ts'
import { unsentIn, WRITE_TABLES } from '../outbox/outbox-store.ts'
import type { Engine } from '../storage/engine.ts'
import { type DatabaseFactory, IndexedEngine } from '../storage/indexeddb.ts'
import { isNode } from '../storage/node.ts'
import { rowsIn } from '../storage/schema.ts'

/** The name of a user's storage under `offline: true`. The group is the address. */
const NAMED_BY_ADDRESS = /^skerry (wss?:\/\/.*\/_skerry\/live)( \d+)?$/

/** The open clients of this page or process. The writes in their storages are not stranded. */
const clients = new Set<OfflineHost>()

interface Catalogue {
  readonly names: readonly string[]
  open(name: string): Promise<Engine>
}

/**
 * Reports unsent work in storages that are named after another address. It never takes that work over, since it may be
 * meant for other nodes.
 */
export class StrandedWork {
  readonly #host: OfflineHost
  #mayExist: boolean

  constructor(host: OfflineHost) {
    this.#host = host
    // An app's own storages can't be listed.
    this.#mayExist = host.storage === undefined
    if (this.#mayExist) clients.add(host)
  }

  /** Looks again, unless an earlier look has found nothing. */
  async report(): Promise<void> {
    const host = this.#host
    if (!this.#mayExist) return
    const stranded = await strandedIn(await catalogueOf(host))
    this.#mayExist = stranded.length > 0
    if (!clients.has(host) || stranded.length + host.status.state.stranded.length === 0) return
    const [first] = stranded
    const error = first && clientError('WRITES_STRANDED', first.unsent, first.storage)
    host.status.change({ stranded, lastError: host.status.state.lastError ?? error })
  }

  close(): void {
    clients.delete(this.#host)
  }
}

async function catalogueOf({ platform: { globals }, directory }: OfflineHost): Promise<Catalogue> {
  if (isNode && globals.indexedDB === undefined) {
    const { namesOnDisk, peekOnDisk } = await import('../storage/disk.ts')
    return { names: await namesOnDisk(directory), open: (name) => peekOnDisk(directory, name) }
  }
  const factory = globals.indexedDB as DatabaseFactory | undefined
  const names = ((await factory?.databases?.()) ?? []).map(({ name }) => name)
  return { names, open: (name) => IndexedEngine.connect(factory!, name) }
}

async function strandedIn(catalogue: Catalogue): Promise<Stranded[]> {
  const counts = new Map<string, number>()
  for (const name of catalogue.names) {
    const address = NAMED_BY_ADDRESS.exec(name)?.[1]
    if (!address || [...clients].some((client) => client.name === `skerry ${address}`)) continue
    const engine = await catalogue.open(name)
    const unsent = await engine
      .read(WRITE_TABLES, (tables) => unsentIn(rowsIn(tables)))
      .finally(() => engine.close())
    if (unsent > 0) counts.set(address, unsent + (counts.get(address) ?? 0))
  }
  return Array.from(counts, ([storage, unsent]) => ({ storage, unsent }))
}
