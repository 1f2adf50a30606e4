import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import * as current from '../../../src/client.ts'
import { type Engine, type TableName, TABLES } from '../../../src/client/offline/storage/engine.ts'
import type { CopyRow, OutboxRow } from '../../../src/client/offline/storage/schema.ts'
import { runningNode } from '../../server/running.ts'
import { LastingEngine } from './lasting.ts'
import { NOWHERE } from './tablet.ts'

export const ARTICLES = 600
export const KEPT = 'articles/*'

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

  /** Opens a tab whose load stands still after its first transaction, until `resume` is called. */
  async function loading(url = NOWHERE) {
    let [resume, stalled] = [() => {}, () => {}]
    const resumed = new Promise<void>((resolve) => (resume = resolve))
    const isStalled = new Promise<void>((resolve) => (stalled = resolve))
    let reads = 0
    const tab = open(url, current, {
      lasts: true,
      close() {},
      change: (...given) => engine.change(...given),
      async read(names, run) {
        const result = await engine.read(names, run)
        if (names.includes('copies') && ++reads === 2) {
          stalled()
          await resumed
        }
        return result
      },
    })
    onTestFinished(resume)
    await isStalled
    return { tab, resume }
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
  return { acknowledgeAll, copyTo, engine, offline, open, rows, indexed, stockUp, loading }
}
