import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import * as current from '../../../src/client.ts'
import {
  type Engine,
  type Table,
  type TableName,
  TABLES,
} from '../../../src/client/offline/storage/engine.ts'
import type { CopyRow, OutboxRow } from '../../../src/client/offline/storage/schema.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { LastingEngine } from './lasting.ts'
import { NOWHERE } from './tablet.ts'

export const ARTICLES = 600
/** Fewer than the blocks that have the articles. */
export const FEW_BLOCKS = 250
export const KEPT = 'articles/*'

export const ADA = { token: tokenOf('ada') }
/** The options of a node at which Ada may read the articles. */
export const reading = async (grant: object) => ({
  tokenFile: await tokenFileOf({ ada: [{ verbs: ['read'], paths: [KEPT], ...grant }] }),
})

export function article(n: number) {
  const parts = [{ sku: n % 97 }, { sku: n % 89 }]
  return { code: `c${n}`, name: `name ${(n * 7) % 400}`, left: 9, parts, text: ''.padEnd(300) }
}

/** Starts a node with enough articles for a device to store indexes. */
export async function stockedNode(options = {}) {
  const node = await runningNode(options)
  await Promise.all(
    Array.from({ length: ARTICLES }, (_, n) => node.state.set(`articles/${n}`, article(n))),
  )
  return node
}

/** What one tab reads of the blocks of entries. */
class BlockReads {
  count = 0
  /** While this is set, each read of a block fails with it. */
  error: Error | undefined
  #resumed: PromiseWithResolvers<void> | undefined
  #stalled = Promise.withResolvers<void>()

  /** Holds back the result of each transaction that reads a block. Resolves at the first one. */
  stall(): Promise<void> {
    this.#resumed = Promise.withResolvers()
    onTestFinished(() => this.resume())
    return this.#stalled.promise
  }

  resume(): void {
    this.#resumed?.resolve()
    this.#resumed = undefined
  }

  wrap(engine: Engine): Engine {
    const read: Engine['read'] = async (names, run) => {
      const before = this.count
      const result = await engine.read(names, (tables) =>
        run(names.includes('copies') ? { ...tables, copies: this.#count(tables.copies) } : tables),
      )
      if (this.#resumed && this.count > before) {
        this.#stalled.resolve()
        await this.#resumed.promise
      }
      return result
    }
    return { lasts: true, close() {}, change: (...given) => engine.change(...given), read }
  }

  #count(table: Table): Table {
    const note = (rows: unknown[]) => {
      const { length } = rows.filter((row) => 'lines' in Object(row))
      if (length > 0 && this.error) throw this.error
      this.count += length
      return rows
    }
    return {
      ...table,
      get: async (key) => note([await table.get(key)])[0],
      all: async () => note(await table.all()),
    }
  }
}

/** A browser whose tabs, of any release, share one storage. */
export function browserOn(
  engine: Engine = new LastingEngine(),
  options: current.ClientOptions = {},
) {
  const offline = String(options.offline ?? crypto.randomUUID())
  const open = (url = NOWHERE, build = current, own = engine) => {
    const storage = async (name: string) => (name.endsWith(offline) ? own : new LastingEngine())
    const tab = build.connect(url, { WebSocket, offline, storage, keep: [KEPT], ...options })
    onTestFinished(async () => void (await tab.close()))
    return tab
  }
  const rows = () => engine.read(['copies'], ({ copies }) => copies.all()) as Promise<CopyRow[]>
  const indexed = async () => {
    const { indexes = [] } = (await rows()).find((row) => 'indexes' in row) ?? {}
    return indexes.filter(({ runs }) => runs).map(({ field }) => field)
  }

  /** Syncs in a tab, and closes it once these fields have stored indexes. */
  async function stockUp(url: string, ...fields: string[]): Promise<void> {
    const tab = open(url)
    await tab.sync.caughtUp()
    for (const orderBy of fields) await tab.list(KEPT, { orderBy, limit: 1 })
    await expect.poll(indexed).toEqual(fields)
    await tab.close()
  }

  /** Opens a tab whose reads of blocks can be counted, stalled and made to fail. */
  function observed(url = NOWHERE) {
    const blocks = new BlockReads()
    return { tab: open(url, current, blocks.wrap(engine)), blocks }
  }
  const acknowledgeAll = () =>
    engine.change(['outbox'], async ({ outbox }) => {
      for (const row of await outbox.all()) outbox.put({ ...(row as OutboxRow), landed: true })
    })

  /** Copies the storage as a kill would leave it now. */
  async function copyTo(other: Engine): Promise<void> {
    const names = Object.keys(TABLES) as TableName[]
    const stored = await engine.read(names, (tables) =>
      Promise.all(names.map((name) => tables[name].all())),
    )
    await other.change(names, async (tables) => {
      for (const [at, name] of names.entries())
        for (const row of stored[at]!) tables[name].put(row as object)
    })
  }
  return { acknowledgeAll, copyTo, engine, offline, open, rows, indexed, stockUp, observed }
}
