import { describe, expect, test } from 'vitest'
import { skerryError } from '../../src/index.ts'
import { connected } from '../client/connected.ts'
import { lineTo } from '../client/offline/tablet.ts'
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

  test('is ignored by writes that name their entries', async () => {
    const { state, send } = await withNotes()
    for (const [method, path, data] of [
      ['POST', 'notes/2', { n: 1 }],
      ['PATCH', 'notes/2', { n: 2 }],
      ['POST', 'notes/*', { n: 3 }],
      ['POST', '_skerry/batch', [{ op: 'set', path: 'notes/4', data: { n: 4 } }]],
      ['DELETE', 'notes/1', undefined],
    ] as const)
      expect((await send(method, `${path}?${name}=tea`, data)).ok, `${method} ${path}`).toBe(true)
    await state.set('notes/5', { n: 5 }, options)
    await state.batch([{ op: 'set', path: 'notes/6', data: { n: 6 } }], options)
    const notes = await state.list<{ n: number }>('notes/*', { orderBy: 'n' })
    expect(notes.map(({ data }) => data.n)).toEqual([2, 3, 4, 5, 6])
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
    await expect(state.batch([deleteAll], options)).rejects.toMatchObject(refusal)
    await expect(state.text.perform(deleteAll, options)).rejects.toMatchObject(refusal)
    expect(await state.keys()).toEqual(['notes/1'])
  })
})

test('skerryError takes true for a conditional permission', () => {
  expect(skerryError('FORBIDDEN', 'ada', 'write', 'notes/1', true).message).toContain("'where'")
})

test.each([false, true])(
  'a watch that creates its missing entry overwrites none when the user changes, offline: %s',
  async (offline) => {
    const node = await runningNode({
      tokenFile: await tokenFileOf({
        ada: [{ verbs: ['read', 'write'] }],
        bob: [{ verbs: ['read', 'write'] }],
      }),
    })
    const paths = ['settings/async', 'settings/listener', 'settings/loop'] as const
    for (const path of paths) await node.state.set(path, 'chosen')
    const line = await lineTo(node)
    let user = 'ada'
    const client = connected(line.url, { offline, token: () => `${user}-0123456789abcdef` })
    const seen = new Set<string>()
    const results: unknown[] = []
    const ensure = async (path: string, entry: unknown) => {
      seen.add(path)
      if (!entry) results.push(await client.set(path, 'default').catch((error: unknown) => error))
    }
    client.watch(paths[0], (entry): unknown =>
      Promise.resolve(entry ?? client.set('log/1', 1)).then(() => ensure(paths[0], entry)),
    )
    client.watch(paths[1], (entry) => void ensure(paths[1], entry))
    const loop = (async () => {
      for await (const entry of client.watch(paths[2])) await ensure(paths[2], entry)
    })()
    await expect.poll(() => seen.size).toBe(3)

    user = 'bob'
    line.cut()
    line.heal()
    await expect.poll(() => results).toHaveLength(3)
    expect(results).toMatchObject(paths.map(() => ({ code: 'SKERRY_VALUE_WITHDRAWN' })))
    await client.sync.caughtUp()
    const stored = async () => (await node.state.list('settings/*')).map(({ data }) => data)
    expect(await stored()).toEqual(['chosen', 'chosen', 'chosen'])

    for (const path of paths) await client.set(path, 'edited')
    await expect.poll(stored).toEqual(['edited', 'edited', 'edited'])
    await client.close()
    await loop
  },
)

test.each([false, true])(
  'a listener or loop that waits after a change of user blocks no sale, offline: %s',
  async (offline) => {
    const all = [{ verbs: ['read' as const, 'write' as const] }]
    const node = await runningNode({ tokenFile: await tokenFileOf({ ada: all, bob: all }) })
    await node.state.set('stock/lamp', { left: 5 })
    await node.state.set('sales/first', 'chair')
    const line = await lineTo(node)
    let user = 'ada'
    const client = connected(line.url, { offline, token: () => `${user}-0123456789abcdef` })
    await client.sync.caughtUp()
    let seeding: Promise<unknown> | undefined
    const sales = client.watch('sales/*', (list): unknown => {
      if (list.length === 0)
        seeding ??= client.push('sales/*', 'example').catch((error: unknown) => error)
      return new Promise(() => undefined)
    })
    const stock = client.watch('stock/lamp')[Symbol.asyncIterator]()
    await stock.next()
    await expect.poll(() => sales.value).toHaveLength(1)

    user = 'bob'
    line.cut()
    line.heal()
    expect((await stock.next()).value).toBeNull()
    await client.sync.caughtUp()
    expect(await seeding).toMatchObject({ code: 'SKERRY_VALUE_WITHDRAWN' })
    await client.batch([
      { op: 'push', path: 'sales/*', data: 'lamp' },
      { op: 'add', path: 'stock/lamp', data: { left: -1 } },
    ])
    await client.sync.caughtUp()
    expect(await node.state.list('sales/*')).toHaveLength(2)
    expect((await node.state.get('stock/lamp'))?.data).toEqual({ left: 4 })
  },
)
