import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Filter } from '../../../src/index.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { fieldsIn } from '../../../src/core/json.ts'
import { readDelivery, resultsJson } from '../../../src/state/writes/client-write.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected, untilOnline } from '../connected.ts'
import { runningNode } from '../../server/running.ts'
import { meet, PATH, shop } from '../../core/merge/shop.ts'
import { system } from '../../../src/client/system.ts'
import { openOutbox, storeOn } from './outboxes.ts'
import { HELLO } from '../greeting.ts'

const SALE = { left: -1 }
const LINE = { op: 'add', path: PATH, data: SALE } as const

test.each([false, true])(
  'a client adds, alone and in a batch, with offline: %s',
  async (offline) => {
    const { url, state } = await runningNode()
    await state.batch([{ op: 'set', path: PATH, data: { left: 10 } }, LINE])
    const client = connected(url, { offline })
    await client.get(PATH)
    await untilOnline(client)
    await client.add(PATH, { left: -1, sold: 0.1 })
    await client.batch([LINE, LINE, { op: 'push', path: 'sales/*', data: 2 }])
    await expect.poll(async () => (await state.get(PATH))?.data).toEqual({ left: 6, sold: 0.1 })
    expect((await client.get(PATH))?.data).toEqual({ left: 6, sold: 0.1 })
    const missing = await client.add('stock/none', SALE).catch((error: unknown) => error)
    expect(missing).toMatchObject({ code: 'SKERRY_NOT_FOUND' })
  },
)

test('an offline client goes on at a node that lacks its earlier additions, after a restart too', async () => {
  const [a, b] = [await runningNode(), await runningNode()]
  await b.store.merge([await a.state.text.set(PATH, '{"left":10}')], { peer: 'a' })
  const directory = scratchDir()
  for (const node of [a, b, a]) {
    // One address leads to either node, as with a load balancer.
    class Balanced extends WebSocket {
      constructor(url: string, protocols?: string | string[]) {
        super(url.replace(new URL(a.url).host, new URL(node.url).host), protocols)
      }
    }
    const client = connected(a.url, { offline: true, directory, WebSocket: Balanced })
    await client.get(PATH)
    await client.add(PATH, SALE)
    await expect.poll(() => client.sync.state.pending).toBe(0)
    await client.close()
  }
  await a.store.merge([(await b.store.newest(PATH))!], { peer: 'b' })
  expect([(await a.state.get(PATH))?.data, (await b.state.get(PATH))?.data]).toEqual([
    { left: 7 },
    { left: 9 },
  ])
})

/** A till whose sale has a line for the lamp between others, at a node that has only tea. */
async function selling(filter: Filter) {
  const printed: string[] = []
  const afterWrite = (path: string) => void printed.push(path)
  const { url, state, store } = await runningNode({
    filters: { 'stock/*': filter, 'sales/*': { afterWrite } },
  })
  await state.set('stock/tea', { left: 10 })
  const till = connected(url, { offline: true })
  await untilOnline(till)
  const settled = () => expect.poll(() => till.sync.state.pending).toBe(0)
  const sell = async (left = -1) => {
    const tea = { ...LINE, path: 'stock/tea', data: { left } }
    const [{ status }] = await Promise.allSettled([
      till.batch([LINE, tea, LINE, { op: 'set', path: 'sales/1', data: 12 }]),
    ])
    await settled()
    return status
  }
  /** Brings the lamp as another node wrote it before the sale. */
  const arrive = async (left: number) => {
    const entry = {
      path: PATH,
      created: BigInt(left + 100),
      updated: 0n,
      origin: 'office',
      data: `{"left":${left}}`,
    }
    await store.merge([entry], { peer: 'office' })
    await till.sync.retry()
    await settled()
  }
  const shown = () =>
    Promise.all([PATH, 'stock/tea', 'sales/1'].map(async (path) => (await state.get(path))?.data))
  const refusals = () => till.sync.state.refused.map(({ error }) => error.code)
  return { till, state, printed, sell, arrive, shown, refusals }
}

const NOT_BELOW_ZERO: Record<'filter' | 'schema', Filter> = {
  filter: {
    write(_path, data) {
      if ((data as typeof SALE).left < 0) throw new Error('sold out')
    },
  },
  schema: { schema: { type: 'object', properties: { left: { type: 'number', minimum: 0 } } } },
}

test.each(['filter', 'schema'] as const)(
  'under a %s, a missing entry holds back no sale, and all counts once',
  async (rule) => {
    const { till, printed, sell, arrive, shown, refusals } = await selling(NOT_BELOW_ZERO[rule])
    expect(await sell()).toBe('fulfilled')
    await expect
      .poll(() => till.sync.state.refused)
      .toMatchObject(Array(2).fill({ write: { kind: 'add', path: PATH } }))
    expect([await shown(), printed]).toEqual([[undefined, { left: 9 }, 12], ['sales/1']])
    await arrive(5)
    await expect.poll(shown).toEqual([{ left: 3 }, { left: 9 }, 12])
    await expect.poll(refusals).toEqual([])
    expect(printed).toEqual(['sales/1'])
  },
)

test.each(['filter', 'schema'] as const)(
  'under a %s, a deleted entry holds back no sale',
  async (rule) => {
    const { state, sell, shown, refusals } = await selling(NOT_BELOW_ZERO[rule])
    await state.set(PATH, { left: 5 })
    await state.delete(PATH)
    await sell()
    expect([await shown(), refusals()]).toEqual([[undefined, { left: 9 }, 12], []])
  },
)

test.each([
  ['filter', 'SKERRY_FILTER_REFUSED'],
  ['schema', 'SKERRY_SCHEMA_VIOLATED'],
] as const)(
  'a %s checks a batch at once, and its addition to a missing entry when that entry arrives',
  async (rule, code) => {
    const { sell, arrive, shown, refusals } = await selling(NOT_BELOW_ZERO[rule])
    await sell(-11)
    expect(await shown()).toEqual([undefined, { left: 10 }, undefined])
    await sell()
    await arrive(1)
    await expect.poll(shown).toEqual([{ left: 0 }, { left: 9 }, 12])
    await expect.poll(refusals).toEqual([code, code])
  },
)

test.each([1, 2])(
  '%i additions that a fast node stored without answering count once under their corrected timestamps',
  async (length) => {
    const envs = [new VirtualEnv(), new VirtualEnv()] as const
    const [fast, right] = [await shop('fast', envs[0]), await shop('right', envs[1])]
    await fast.take(await right.set('{"left":10}'))
    envs[0].advance(3_600_000)
    envs[1].advance(1000)
    const storage = storeOn()
    for (const node of [fast, right]) {
      const outbox = await openOutbox(storage, {
        name: `restamped-${length}`,
        platform: system,
        status: new SyncStatus(() => Promise.resolve(), false),
        reconnect: () => undefined,
        changed: () => undefined,
        async ask(fields) {
          const asked = fieldsIn(`{${fields}}`)
          const client = JSON.parse(asked.get('client')!) as string
          const results = await node.state.deliver(client, readDelivery(asked.get('data')!))
          if (node === right) return resultsJson(results)
          throw new Error('the line is cut')
        },
      })
      onTestFinished(() => outbox.close())
      await outbox.opened({ ...HELLO, node: '', time: node.store.time() })
      if (node === fast) await outbox.write(Array.from({ length }, () => LINE))
      else await expect.poll(() => outbox.writes).toEqual([])
      outbox.close()
    }
    expect([fast.left(), right.left()]).toEqual([10 - length, 10 - length])
    expect(await meet(fast, right)).toBe(`{"left":${10 - length}}`)
  },
)
