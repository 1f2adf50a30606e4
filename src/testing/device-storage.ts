import type { Engine, Step, TableName } from '../client/offline/storage/engine.ts'
import { exactJson } from '../core/query/target.ts'

/** Options of {@link deviceStorageSuite}. */
export interface DeviceStorageSuiteOptions {
  /** Registers a test: `test` of Vitest, node:test or any other framework. */
  readonly test: (name: string, body: () => Promise<void>) => void
  /** The client's option `storage`. Each name must be empty when the suite first opens it. */
  readonly storage: (name: string) => Promise<Engine>
}

interface Scene {
  readonly change: <T>(step: Step<T>) => Promise<T>
  /** Checks a table's rows now, and after the storage was closed and opened again. */
  readonly holds: (table: TableName, rows: readonly object[]) => Promise<void>
}

const ALL = ['record', 'outbox', 'refused', 'copies'] as const

const SCENARIOS: Record<string, (scene: Scene) => Promise<void>> = {
  async 'a row comes back as it was put, and only from its table'({ change, holds }) {
    const row = {
      pattern: '\nä 🦭',
      stamp: 2n ** 62n + 1n,
      data: [null, '\0n1', 'x'.repeat(300_000)],
    }
    await change(async ({ copies }) => copies.put(row))
    assertEqual(await change(({ copies }) => copies.get(row.pattern)), row)
    assertEqual((await change(({ outbox }) => outbox.get(row.pattern))) === undefined, true)
    await holds('copies', [row])
  },
  async 'rows are in the order of their keys, numbers first'({ change, holds }) {
    for (const key of ['a', '0', 0, 'B']) await change(async ({ record }) => record.put({ key }))
    await holds('record', [{ key: 0 }, { key: '0' }, { key: 'B' }, { key: 'a' }])
  },
  async 'the last change of a key counts'({ change, holds }) {
    await change(async ({ outbox }) => ['a', 'b'].forEach((key) => outbox.put({ key })))
    await change(async ({ outbox }) => {
      for (const key of ['a', 'b', 'c']) outbox.delete(key)
      outbox.put({ key: 'a', n: 2 })
    })
    await holds('outbox', [{ key: 'a', n: 2 }])
  },
  async 'deleting many rows spares those between them'({ change, holds }) {
    const rows = Array.from({ length: 600 }, (_, n) => ({ key: `${1000 + n}` }))
    await change(async ({ outbox }) => rows.forEach((row) => outbox.put(row)))
    for (const gone of [rows.splice(1, 20), [...rows.splice(5, 10), ...rows.splice(6, 10)]])
      await change(async ({ outbox }) => gone.forEach(({ key }) => outbox.delete(key)))
    await holds('outbox', rows)
  },
  async 'clearing a table spares the others'({ change, holds }) {
    await change(async ({ outbox, refused }) =>
      [outbox, refused].map((one) => one.put({ key: 'a' })),
    )
    await change(async ({ refused }) => refused.clear())
    await holds('refused', [])
    await holds('outbox', [{ key: 'a' }])
  },
  async 'a transaction that throws changes nothing'({ change, holds }) {
    const failing = change(async ({ outbox }) => {
      outbox.put({ key: 'a' })
      throw new Error('given up')
    })
    assertEqual(await failing.catch(String), 'Error: given up')
    await holds('outbox', [])
  },
  async 'transactions take effect one by one, in the order of their calls'({ change, holds }) {
    const append = (digit: number) =>
      change(async ({ record }) => {
        const { text = '' } = ((await record.get(0)) ?? {}) as { text?: string }
        record.put({ key: 0, text: `${text}${digit}` })
      })
    await Promise.all([1, 2, 3, 4, 5].map(append))
    await holds('record', [{ key: 0, text: '12345' }])
  },
}

/**
 * Registers the tests that the storage of an offline client must pass. They can't show that it survives a power cut.
 */
export function deviceStorageSuite({ test, storage }: DeviceStorageSuiteOptions): void {
  for (const [at, [name, scenario]] of Object.entries(SCENARIOS).entries()) {
    test(name, async () => {
      const open = () => storage(`skerry ws://suite/${at}`)
      let engine = await open()
      const holds: Scene['holds'] = async (table, rows) => {
        const read = () => engine.read([table], (tables) => tables[table].all())
        assertEqual(await read(), rows)
        engine.close()
        engine = await open()
        assertEqual(await read(), rows)
      }
      await scenario({ change: (step) => engine.change(ALL, step), holds }).finally(() =>
        engine.close(),
      )
    })
  }
}

/** Compares without `node:assert`, so that the suite runs in a browser too. */
function assertEqual(found: unknown, expected: unknown): void {
  const [is, should] = [exactJson(found), exactJson(expected)]
  if (is !== should) throw new Error(`expected ${should.slice(0, 200)}, got ${is.slice(0, 200)}`)
}
