import { describe, expect, expectTypeOf, test, vi } from 'vitest'
import type { CountQuery, ListQuery } from '../../src/client.ts'
import { createCoordinator, openEventLog } from '../../src/events.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { UseWatchOptions } from '../../src/react.ts'
import { connected } from '../client/connected.ts'
import { lineTo } from '../client/offline/tablet.ts'
import { VirtualEnv } from '../events/sim/env.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { runningNode } from '../server/running.ts'

// Calls that worked with a release, and that a later feature could break.

async function withNotes() {
  const { url, state } = await runningNode()
  await state.set('notes/1', { n: 1 })
  const send = (method: string, target: string, data?: unknown) =>
    fetch(`${url}/${target}`, {
      method,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(data),
    })
  return { state, send }
}

describe.each(['search', 'searchFields', 'typos'])('the parameter %s', (name) => {
  const options = { [name]: 'tea' }

  test('is ignored by requests that name their entries', async () => {
    const { state, send } = await withNotes()
    for (const [method, path, data] of [
      ['POST', 'notes/2', { n: 1 }],
      ['PATCH', 'notes/2', { n: 2 }],
      ['POST', 'notes/*', { n: 3 }],
      ['POST', '_skerry/batch', [{ op: 'set', path: 'notes/4', data: { n: 4 } }]],
      ['DELETE', 'notes/1', undefined],
    ] as const)
      expect((await send(method, `${path}?${name}=tea`, data)).ok, `${method} ${path}`).toBe(true)
    const notes = await state.list<{ n: number }>('notes/*', { orderBy: 'n' })
    expect(notes.map(({ data }) => data.n)).toEqual([2, 3, 4])
  })

  test('is refused by writes that would change a whole glob', async () => {
    const { state, send } = await withNotes()
    const deleteAll = { op: 'delete', path: 'notes/*' } as const
    const refusal = { code: 'SKERRY_CONDITION_INVALID' }
    for (const [method, path, data] of [
      ['DELETE', 'notes/*', undefined],
      ['DELETE', '_skerry/history/notes/*', undefined],
      ['POST', '_skerry/batch', [deleteAll]],
      ['POST', '_skerry/revert', { key: 'notes/*', since: new Date(0) }],
      ['POST', '_skerry/recover', { from: 'north' }],
    ] as const) {
      const response = await send(method, `${path}?${name}=tea`, data)
      expect(await response.json(), path).toMatchObject(refusal)
    }
    const mistake = { code: 'SKERRY_CALL_MISTAKEN' }
    await expect(state.batch([deleteAll], options)).rejects.toMatchObject(mistake)
    await expect(state.text.perform(deleteAll, options)).rejects.toMatchObject(refusal)
    expect(await state.keys()).toEqual(['notes/1'])
  })
})

test('typed options take sets, several fields and untyped options', async () => {
  interface Task {
    rank: number
    tags: Record<string, boolean>
  }
  const { state } = await runningNode()
  await state.set('tasks/1', { rank: 1, tags: { bug: true } })
  type Untyped = ListQuery<ReturnType<typeof JSON.parse>>
  expectTypeOf<(options: ListQuery<Task>) => void>().toBeCallableWith({} as Untyped)
  expectTypeOf<(options: UseWatchOptions<Task>) => void>().toBeCallableWith({} as Untyped)

  const where = { rank: 1, $or: [{ 'tags:keys': { has: 'bug' } }] }
  const list: ListQuery<Task> = { where, orderBy: 'rank:desc,$path:asc' }
  const count: CountQuery<Task> = { where: { 'tags:keys': { has: 'bug' } }, groupBy: 'tags:keys' }
  expect(await state.list<Task>('tasks/*', list)).toHaveLength(1)
  expect((await state.count<Task>('tasks/*', count)).groups).toEqual([{ value: 'bug', count: 1 }])
  // @ts-expect-error -- a task has no labels
  await state.list<Task>('tasks/*', { where: { 'labels:keys': { has: 'bug' } } })
})

describe.each([false, true])('at a change of user, offline: %s', (offline) => {
  const WITHDRAWN = { code: 'SKERRY_VALUE_WITHDRAWN' }
  const errorOf = (write: Promise<unknown>) => write.catch((error: unknown) => error)

  async function tabletOfAda(entries: Record<string, unknown>) {
    const all = [{ verbs: ['read' as const, 'write' as const] }]
    const node = await runningNode({ tokenFile: await tokenFileOf({ ada: all, bob: all }) })
    for (const [path, data] of Object.entries(entries)) await node.state.set(path, data)
    const line = await lineTo(node)
    let user = 'ada'
    const client = connected(line.url, { offline, token: () => user && `${user}-0123456789abcdef` })
    await client.sync.caughtUp()
    const cutAndSwitchTo = (next: string) => {
      user = next
      line.cut()
    }
    const connectBob = async () => {
      cutAndSwitchTo('bob')
      line.heal()
      await expect.poll(() => client.sync.state).toMatchObject({ online: true, principal: 'bob' })
      await client.sync.caughtUp()
    }
    return { state: node.state, client, cutAndSwitchTo, connectBob }
  }

  test('listeners and loops get no empty value if the next user has the entry', async () => {
    const { state, client, connectBob } = await tabletOfAda({ 'settings/a': 'chosen' })
    const seen: unknown[] = []
    client.watch('settings/a', (entry) => seen.push(entry?.data))
    const loop = (async () => {
      for await (const list of client.watch('settings/*')) seen.push(list[0]?.data)
    })()
    await expect.poll(() => seen).toEqual(['chosen', 'chosen'])
    await connectBob()
    await state.set('settings/a', 'edited')
    await expect.poll(() => seen.slice(-2)).toEqual(['edited', 'edited'])
    expect(seen).not.toContain(undefined)
    await client.close()
    await loop
  })

  test('a watch that creates its missing entry overwrites none', async () => {
    const paths = ['async', 'listener', 'loop', 'timer', 'list/1'] as const
    const { state, client, cutAndSwitchTo, connectBob } = await tabletOfAda(
      Object.fromEntries(paths.map((path) => [path, 'chosen'])),
    )
    const seen = new Set<string>()
    const results: unknown[] = []
    const ensure = async (path: string, entry: unknown) => {
      seen.add(path)
      if (!entry) results.push(await errorOf(client.set(path, 'default')))
    }
    let resume!: () => void
    const resumed = new Promise<void>((resolve) => (resume = resolve))
    client.watch('async', (entry): unknown =>
      Promise.resolve(entry ?? resumed).then(() => ensure('async', entry)),
    )
    client.watch('listener', (entry) => void ensure('listener', entry))
    client.watch('timer', (entry) => setImmediate(() => void ensure('timer', entry)))
    client.watch('list/*', ([entry]) => setImmediate(() => void ensure('list/1', entry)))
    const loop = (async () => {
      for await (const entry of client.watch('loop')) await ensure('loop', entry)
    })().catch((error: { code?: string }) => {
      // The node may answer a pending check of the empty token once it is reachable again, which ends the loop.
      if (error.code !== 'SKERRY_UNAUTHENTICATED') throw error
    })
    await expect.poll(() => seen.size).toBe(paths.length)

    cutAndSwitchTo('')
    await expect.poll(() => results).toHaveLength(paths.length - 1)
    if (offline)
      expect(await errorOf(client.set('list/2', 'new'))).toMatchObject({
        code: 'SKERRY_SIGNED_OUT',
      })
    await connectBob()
    resume()
    await expect.poll(() => results).toMatchObject(paths.map(() => WITHDRAWN))
    const stored = () => Promise.all(paths.map(async (path) => (await state.get(path))?.data))
    expect(await stored()).toEqual(paths.map(() => 'chosen'))

    for (const path of paths) await client.set(path, 'edited')
    await expect.poll(stored).toEqual(paths.map(() => 'edited'))
    await client.close()
    await loop
  })

  test('a listener or loop that waits blocks no sale', async () => {
    const { state, client, cutAndSwitchTo, connectBob } = await tabletOfAda({
      'stock/lamp': { left: 5 },
      'sales/first': 'chair',
    })
    let seeding: Promise<unknown> | undefined
    const sales = client.watch('sales/*', (list): unknown => {
      if (list.length === 0) seeding ??= errorOf(client.push('sales/*', 'example'))
      return new Promise(() => undefined)
    })
    const stock = client.watch('stock/lamp')[Symbol.asyncIterator]()
    await stock.next()
    await expect.poll(() => sales.value).toHaveLength(1)

    cutAndSwitchTo('')
    expect((await stock.next()).value).toBeNull()
    await expect.poll(() => seeding).toMatchObject(WITHDRAWN)
    await connectBob()
    await client.batch([
      { op: 'push', path: 'sales/*', data: 'lamp' },
      { op: 'add', path: 'stock/lamp', data: { left: -1 } },
    ])
    await client.sync.caughtUp()
    expect(await state.list('sales/*')).toHaveLength(2)
    expect((await state.get('stock/lamp'))?.data).toEqual({ left: 4 })
  })
})

test('a program with its own store of events has no timer left once it has closed its consumer', async () => {
  const env = new VirtualEnv()
  const log = await openEventLog(new MemoryEngine(), { env })
  const store = {
    put: log.put.bind(log),
    checkReplica: log.checkReplica.bind(log),
    writeReplica: log.writeReplica.bind(log),
    readReplica: log.readReplica.bind(log),
    rangeReplicas: log.rangeReplicas.bind(log),
  }
  const transport = { put: vi.fn(), get: vi.fn(), range: vi.fn() }
  const events = createCoordinator(store, { env, transport })
  const consumer = events.consume('totals', vi.fn())
  await env.advance(5000)
  await env.pass(consumer.close())
  log.close()
  await env.advance(5000)
  expect(env.timers).toBe(0)
  expect(events.status()).not.toHaveProperty('stoppedConsumers')
})
