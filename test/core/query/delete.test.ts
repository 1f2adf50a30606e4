import { expect, test, vi } from 'vitest'
import type { Where } from '../../../src/core/query/options.ts'
import type { Server, StateEntry } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { Caller, tokenFileOf } from '../../rules/caller.ts'
import { type Article, names, shop } from './shop.ts'

const GLOB = 'articles/*'
const ALL = 'pot sencha mocha assam'
const where = { stock: { lt: 5 } }
const left = async ({ state }: Server) => names(await state.list(GLOB))

const WAYS: Record<string, (node: Server) => Promise<unknown>> = {
  embedded: ({ state }) => state.delete(GLOB, { where }),
  batch: ({ state }) => state.batch([{ op: 'delete', path: GLOB, where }]),
  REST: ({ url }) => fetch(`${url}/${GLOB}?where=stock<5&_=1`, { method: 'DELETE' }),
  client: ({ url }) => connected(url).delete(GLOB, { where }),
  async 'offline client'({ url }) {
    const client = connected(url, { offline: true })
    await untilOnline(client)
    await client.delete(GLOB, { where })
  },
  async command({ url }) {
    expect(await run(['delete', GLOB, '--where', 'stock<5', '--url', url])).toMatchObject({
      code: 0,
      stdout: '2 deleted\n',
    })
  },
}

test.each(Object.keys(WAYS))('a delete by where takes only what matches: %s', async (way) => {
  const node = await shop()
  await WAYS[way]!(node)
  expect(await left(node)).toBe('pot sencha')
})

test.each([
  ['an array', { tags: ['keep'] }, { tags: { ne: 'keep' } }],
  ['a text against a number', { tags: '5' }, { tags: { notIn: [5, 6] } }],
  ['a text inside an array', { tags: [{ n: 1 }, { n: '5' }] }, { 'tags.n': { ne: 5 } }],
])('a delete is refused if it would take %s only for its type', async (_, data, where) => {
  for (const index of [undefined, { 'notes/*': Object.keys(where) }]) {
    const { state } = await shop({ index })
    await state.set('notes/bare', {})
    await state.set('notes/empty', { tags: null })
    await state.set('notes/kept', data)
    await expect(state.delete('notes/*', { where })).rejects.toMatchObject({
      code: 'SKERRY_CONDITION_MISFIT',
    })
    await state.set('notes/kept', { tags: { n: null } })
    await state.patch('notes/kept', Object.hasOwn(where, 'tags') ? { tags: null } : {})
    expect(await state.delete('notes/*', { where })).toBe(3)
  }
})

test.each([{ ne: 'tea' }, { notIn: ['tea'] }])(
  'over HTTP, a delete by %j is refused if no entry has the field',
  async (condition) => {
    for (const index of [undefined, { [GLOB]: ['grop', 'group'] }]) {
      const node = await shop({ index })
      const remove = async (glob: string, field: string, headers = {}) => {
        const url = `${node.url}/${glob}?where=${JSON.stringify({ [field]: condition })}`
        const answer = await fetch(url, { method: 'DELETE', headers })
        return answer.headers.get('skerry-deleted') ?? answer.text()
      }
      expect(await remove(GLOB, 'grop')).toContain('SKERRY_CONDITION_FIELD_UNKNOWN')
      const { stderr } = await run(['delete', GLOB, '--where', 'grop!=tea', '--url', node.url])
      expect(stderr).toContain('SKERRY_CONDITION_FIELD_UNKNOWN')
      expect(await left(node)).toBe(ALL)
      expect(await remove('empty/*', 'grop')).toBe('0')
      await remove(GLOB, 'group')
      // Only entries that do not match have the field now.
      await node.state.set('articles/bare', {})
      expect(await remove(GLOB, 'group')).toBe('1')
      await remove(GLOB, 'grop', { prefer: 'allow-unknown-fields' })
      expect(await left(node)).toBe('')
    }
  },
)

test('a delete by ne on a field that no entry has needs exists, in the client and server.state', async () => {
  const node = await shop()
  const client = connected(node.url)
  const unpinned = { pinned: { ne: true } }
  for (const remove of [
    (where: Where) => client.delete('notes/*', { where }),
    (where: Where) => node.state.delete('notes/*', { where }),
    (where: Where) => node.state.batch([{ op: 'delete', path: 'notes/*', where }]),
  ]) {
    await node.state.set('notes/1', { pinned: 'true' })
    await expect(remove(unpinned)).rejects.toMatchObject({ code: 'SKERRY_CONDITION_MISFIT' })
    await node.state.set('notes/1', { text: 'milk' })
    await expect(remove(unpinned)).rejects.toMatchObject({ code: 'SKERRY_CONDITION_FIELD_UNKNOWN' })
    await remove({ $or: [{ pinned: { exists: false } }, unpinned] })
    expect(await node.state.keys('notes/*')).toEqual([])
  }
})

test('the advice for a field that no entry has keeps the meaning of the condition', async () => {
  const { state } = await shop()
  const condition = { pinned: { ne: true } }
  await state.set('notes/1', {})
  const refusal = await state.delete('notes/*', { where: condition }).catch(String)
  const advised = /\{.*\}/
    .exec(`${refusal}`)![0]
    .replace('YOUR_CONDITION', JSON.stringify(condition))
  const where = JSON.parse(advised) as Where
  expect(await state.delete('notes/*', { where })).toBe(1)
  await state.set('notes/2', { pinned: false })
  await state.set('notes/3', { pinned: true })
  await state.delete('notes/*', { where })
  expect(await state.keys('notes/*')).toEqual(['notes/3'])
})

test('a delete by glob refuses a parameter that it does not know, but no cache buster', async () => {
  const node = await shop({ history: { '**': 1 } })
  const remove = (target: string) => fetch(`${node.url}/${target}`, { method: 'DELETE' })
  for (const query of ['done=true', 'done', 'id=eq.1', 'timestamp=lt.5', 'where=stock<5&group=tea'])
    for (const route of ['', '_skerry/history/'])
      expect((await remove(`${route}${GLOB}?${query}`)).status, query).toBe(400)
  expect(await new Caller(node, 'ada').tell('delete', GLOB, 'null,"done":true')).toContain(
    'CONDITION_INVALID',
  )
  expect(await left(node)).toBe(ALL)
  expect((await remove('articles/pot?done=true')).status).toBe(204)
  expect((await remove(`${GLOB}?_=a1&t=17&0.5`)).headers.get('skerry-deleted')).toBe('3')
})

test('commands and clients report how many entries were deleted', async () => {
  const { url, state } = await shop()
  const client = connected(url)
  const writes = [
    { op: 'set', path: 'a/1', data: 1 },
    { op: 'delete', path: GLOB, where },
  ] as const
  expect((await client.batch(writes)).map(({ deleted }) => deleted)).toEqual([undefined, 2])
  expect(await client.batch([{ op: 'delete', path: GLOB }])).toMatchObject([{ deleted: 2 }])
  await state.set('a/2', 2)
  expect(await run(['delete', 'a/*', '--url', url])).toMatchObject({
    stdout: 'a/*\n',
    stderr: '2 entries deleted\n',
  })
})

test('an entry that stops matching between the search and the commit stays', async () => {
  const node = await shop()
  const write = node.store.write.bind(node.store)
  vi.spyOn(node.store, 'write').mockImplementationOnce(async (deletes) => {
    await write([{ path: 'articles/assam', decide: () => '{"stock":50}' }])
    return write(deletes)
  })
  expect(await node.state.delete(GLOB, { where })).toBe(1)
  expect(await left(node)).toBe('pot sencha assam')
})

test('conditions that are empty, broken or misplaced delete nothing', async () => {
  const node = await shop()
  const client = connected(node.url)
  const broken = [{}, null, '', { stock: undefined }, { stock: { less: 5 } }, () => true]
  for (const options of [...broken.map((each) => ({ where: each })), where]) {
    await expect(node.state.delete(GLOB, options as never)).rejects.toMatchObject({ status: 400 })
    await expect(client.delete(GLOB, options as never)).rejects.toMatchObject({ status: 400 })
  }
  for (const [query, body] of [['where='], ['where={}'], ['', JSON.stringify({ where })]])
    expect((await fetch(`${node.url}/${GLOB}?${query}`, { method: 'DELETE', body })).status).toBe(
      400,
    )
  await expect(
    node.state.batch([{ op: 'remove', path: 'articles/pot', data: 1 } as never]),
  ).rejects.toThrow("'op'")
  expect(await left(node)).toBe(ALL)
})

test('a delete by where sees what a list sees, and obeys the delete filter', async () => {
  const filter = {
    read: (path: string, entry: StateEntry<Article>) =>
      path.endsWith('mocha') ? undefined : entry,
    delete(path: string) {
      if (path.endsWith('sencha')) throw new Error('keep it')
    },
  }
  const { state } = await shop({ filters: { [GLOB]: filter } })
  await expect(state.delete(GLOB, { where: { group: 'tea' } })).rejects.toThrow('keep it')
  expect(await state.delete(GLOB, { where })).toBe(1)
})

test('a delete by where needs the permissions to read and to delete', async () => {
  const node = await shop({
    tokenFile: await tokenFileOf({ blind: [{ verbs: ['delete'] }], reader: [{ verbs: ['read'] }] }),
  })
  const batch = JSON.stringify([{ op: 'delete', path: GLOB, where }])
  for (const caller of [new Caller(node, 'blind'), new Caller(node, 'reader')]) {
    expect(await caller.ask('DELETE', `/${GLOB}?where=stock<5`)).toContain('SKERRY_FORBIDDEN')
    expect(await caller.ask('POST', '/_skerry/batch', batch)).toContain('SKERRY_FORBIDDEN')
    expect(await caller.tell('batch', '', batch)).toContain('SKERRY_FORBIDDEN')
  }
})
