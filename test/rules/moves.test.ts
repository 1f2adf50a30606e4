import { describe, expect, test } from 'vitest'
import type { Filter } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { openWay, VALUE_WAYS, type Write } from './values.ts'

// A batch that moves an entry carries its hidden fields along, but never to a path that shows them.

const read: Filter['read'] = (_path, entry) => ({ data: { ...entry.data, cost: undefined } })
const filters: Record<string, Filter> = {
  'tasks/*': { read },
  'archive/*': { read },
  'drafts/*': { read: (_path, entry) => ('isDraft' in entry.data ? undefined : entry) },
  'flagged/*': { read: () => ({ data: { title: 'Logo', hasCost: true } }) },
  'doubled/*': { read: (_path, entry) => ({ data: { ...entry.data, twice: true } }) },
}

const LOGO = { title: 'Logo' }
const set = (path: string, data: object = LOGO): Write => ({ op: 'set', path, data })
const push = (data: object = LOGO): Write => ({ op: 'push', path: 'archive/*', data })
const remove = (path: string): Write => ({ op: 'delete', path })

async function open(way: (typeof VALUE_WAYS)[number], titles = ['Logo']) {
  const { node, write } = await openWay(way, { filters })
  for (const [at, title] of titles.entries())
    await node.state.set(`tasks/${at + 1}`, { title, cost: at + 1 })
  /** Lists the stored data of a glob, by cost. */
  async function list(glob: string) {
    const all: { cost?: number }[] = []
    await node.store.visit(glob, ({ data }) => void all.push(JSON.parse(data!) as object))
    return all.sort((a, b) => (a.cost ?? 0) - (b.cost ?? 0))
  }
  return { node, write, list }
}

describe.each(VALUE_WAYS)('a move by the %s', (way) => {
  test('keeps hidden fields, in either order, also under a new id', async () => {
    const { write, list } = await open(way, ['Logo', 'Flyer', 'Site'])
    await write(set('archive/1', { title: 'Old logo', done: true }), remove('tasks/1'))
    await write(remove('tasks/2'), set('archive/new', { title: 'Flyer' }))
    await write(push({ title: 'Site', done: true }), remove('tasks/3'))
    expect(await list('archive/*')).toEqual([
      { title: 'Old logo', done: true, cost: 1 },
      { title: 'Flyer', cost: 2 },
      { title: 'Site', done: true, cost: 3 },
    ])
  })

  test('is refused if the new path would show them, or the pairs are unclear', async () => {
    const { write, list } = await open(way, ['Logo', 'Logo'])
    for (const target of [set('public/1'), set('drafts/1', { ...LOGO, isDraft: true })])
      await expect(write(target, remove('tasks/1'))).rejects.toThrow('the new path would show')
    const moving = write(push(), remove('tasks/1'), remove('tasks/2'))
    await expect(moving).rejects.toThrow("can't tell which")
    expect(await list('tasks/*')).toHaveLength(2)
    expect(await list('public/*')).toEqual([])
  })

  test('is refused under a new id with a changed value, which an unrelated entry may have too', async () => {
    const { node, write, list } = await open(way, [])
    await node.state.set('tasks/1', { ...LOGO, status: 'open', cost: 4 })
    const done = { ...LOGO, status: 'done' }
    for (const target of [push(done), set('archive/new', done), set('public/new', done)])
      await expect(write(target, remove('tasks/1'))).rejects.toThrow("can't tell which")
    expect(await list('tasks/*')).toEqual([{ ...LOGO, status: 'open', cost: 4 }])
    const patch: Write = { op: 'patch', path: 'archive/new', data: { status: 'done' } }
    await write(set('archive/new', { ...LOGO, status: 'open' }), patch, remove('tasks/1'))
    expect(await list('archive/*')).toEqual([{ ...done, cost: 4 }])
  })

  test('is refused as such a copy, also if a deleted entry of another shape shares that value', async () => {
    const { node, write } = await open(way, [])
    await node.state.set('tasks/1', { ...LOGO, status: 'open', size: 1, cost: 4 })
    await node.state.set('tasks/2', { ...LOGO, status: 'open', cost: 5 })
    const target = push({ ...LOGO, status: 'done' })
    const moving = write(target, remove('tasks/1'), remove('tasks/2'))
    await expect(moving).rejects.toThrow("can't tell which")
  })

  test('takes them onto a stored entry, unless it is unclear whose values stay', async () => {
    const { node, write, list } = await open(way, ['Logo', 'Site', 'Flyer'])
    await node.state.set('archive/1', { title: 'Old logo', cost: 9 })
    await write(set('archive/1'), remove('tasks/1'))
    expect(await list('archive/*')).toEqual([{ ...LOGO, cost: 1 }])
    const merging = write(set('tasks/2', { title: 'Flyer' }), remove('tasks/3'))
    await expect(merging).rejects.toThrow('the entry it would replace')
  })
})

test('a batch that deletes one entry and edits another moves nothing', async () => {
  const { node, write, list } = await open('state', ['Logo', 'Flyer', 'Site', 'Site'])
  await write(remove('tasks/4'), set('tasks/3', { title: 'Site' }))
  expect(node.store.readNow('tasks/3')!.data).toBe('{"title":"Site","cost":3}')
  await node.state.set('public/1', { title: 'Old logo' })
  await node.state.set('archive/2', { title: 'Site', cost: 9 })
  await write(remove('tasks/1'), set('public/1'))
  await write(remove('tasks/2'), set('archive/2', { title: 'Old site' }))
  expect(await list('public/*')).toEqual([LOGO])
  expect(await list('archive/*')).toEqual([{ title: 'Old site', cost: 9 }])
})

test('a changed copy onto a stored entry with its id loses no hidden value', async () => {
  const { node, write, list } = await open('state', [])
  const done = { ...LOGO, status: 'done' }
  for (const id of [1, 2])
    await node.state.set(`tasks/${id}`, { ...LOGO, status: 'open', cost: id })
  await node.state.set('archive/1', { title: 'Old logo', status: 'done' })
  await node.state.set('archive/2', { title: 'Old logo', status: 'done', cost: 9 })
  await write(remove('tasks/1'), set('archive/1', done))
  const replacing = write(remove('tasks/2'), set('archive/2', done))
  await expect(replacing).rejects.toThrow('the entry it would replace')
  expect((await list('archive/*'))[0]).toEqual({ ...done, cost: 1 })
  expect(await list('tasks/*')).toHaveLength(1)
})

test('a changed copy of an entry that a glob deletes is refused', async () => {
  const { node, write } = await open('state', [])
  await node.state.set('tasks/1', { ...LOGO, status: 'open', cost: 4 })
  const moving = write(remove('tasks/*'), push({ ...LOGO, status: 'done' }))
  await expect(moving).rejects.toThrow("can't tell which")
})

test('a new entry replaces a deleted one if it has none of its values, or its own hidden ones', async () => {
  const { node, write, list } = await open('state', [])
  for (const id of [1, 2]) await node.state.set(`tasks/${id}`, { ...LOGO, by: 'ada', cost: id })
  const unrelated = { title: 'Site', by: 'bob' }
  const priced = { title: 'Flyer', by: 'ada', cost: 7 }
  await write(remove('tasks/1'), set('tasks/3', unrelated))
  await write(remove('tasks/2'), set('tasks/4', priced))
  expect(await list('tasks/*')).toEqual([unrelated, priced])
})

test('renumbered entries never get the hidden fields of their new ids', async () => {
  const { write } = await open('state', ['Logo', 'Flyer'])
  const renumbered = [set('tasks/2'), set('tasks/3', { title: 'Flyer' })]
  await expect(write(remove('tasks/*'), ...renumbered)).rejects.toThrow("can't tell which")
})

test('a move need not copy a field that the read filter computes', async () => {
  const { node, write, list } = await open('state', [])
  await node.state.set('flagged/1', { ...LOGO, cost: 4 })
  await write(remove('flagged/1'), set('archive/1'))
  expect(await list('archive/*')).toEqual([{ ...LOGO, cost: 4 }])
})

test('an entry that shows no field is not moved to any entry with its id', async () => {
  const { node, write, list } = await open('state', [])
  await node.state.set('tasks/ada', { cost: 4 })
  await write(remove('tasks/ada'), set('public/ada'))
  expect(await list('public/*')).toEqual([LOGO])
})

test.each(['state', 'client', 'offline client'] as const)(
  'a move by the %s keeps the digits of a long id, and may delete by glob',
  async (way) => {
    const { node, write, list } = await open(way, ['Logo', 'Logo'])
    const order = '{"id":1234567890123456789}'
    await node.state.text.set('orders/1', order)
    await write(remove('orders/1'), set('done/1', JSON.parse(order) as object))
    expect(node.store.readNow('done/1')!.data).toBe(order)
    await write(remove('tasks/*'), set('archive/2'), set('archive/1'))
    expect(await list('tasks/*')).toEqual([])
    expect(node.store.readNow('archive/2')!.data).toBe('{"title":"Logo","cost":2}')
  },
)

test('entries of a glob that is deleted as a range keep their hidden fields', async () => {
  const { node, write } = await open('state', [])
  for (let batch = 0; batch < 3; batch++) {
    const ids = Array.from({ length: 1000 }, (_, at) => batch * 1000 + at)
    await write(...ids.map((id) => set(`tasks/${id}`, { title: `No. ${id}`, cost: id })))
  }
  await write(remove('tasks/*'), set('archive/last', { title: 'No. 2999' }))
  expect(node.store.readNow('archive/last')!.data).toBe('{"title":"No. 2999","cost":2999}')
})

test('a move sees the earlier writes of its commit', async () => {
  const { node, write, list } = await open('state')
  await Promise.all([
    node.state.patch('tasks/1', { cost: 7 }),
    write(set('archive/1'), remove('tasks/1')),
  ])
  expect(await list('archive/*')).toEqual([{ ...LOGO, cost: 7 }])
})

test('a batch that loses nothing is no move to refuse', async () => {
  const { node, write, list } = await open('state', ['Logo', 'Flyer', 'Site'])
  await node.state.set('doubled/1', LOGO)
  await write(remove('tasks/1'), set('public/1', { deleted: 'Logo' }))
  await write(remove('tasks/2'), set('public/2', { title: 'Flyer', cost: 5 }))
  await write(
    remove('tasks/3'),
    set('archive/3', { title: 'Site' }),
    set('log/a', { title: 'Site' }),
  )
  await node.state.set('tasks/4', { title: 'Card', cost: 4 })
  await write(remove('tasks/4'), set('open/4', { title: 'Card', cost: null }))
  expect(await list('open/*')).toEqual([{ title: 'Card', cost: null }])
  await write(remove('doubled/1'), set('copies/1', { ...LOGO, twice: true }))
  expect(await list('public/*')).toEqual([{ deleted: 'Logo' }, { title: 'Flyer', cost: 5 }])
  expect(await list('log/*')).toEqual([{ title: 'Site' }])
  expect(await list('copies/*')).toEqual([{ ...LOGO, twice: true }])
})

test('a batch over REST moves hidden fields only for a caller who may read the entry', async () => {
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['read', 'write', 'delete'] }],
    bob: [{ verbs: ['write', 'delete'] }],
  })
  const node = await runningNode({ filters, tokenFile })
  for (const name of ['ada', 'bob']) {
    await node.state.set(`tasks/${name}`, { ...LOGO, cost: 9 })
    const batch = JSON.stringify([set(`archive/${name}`), remove(`tasks/${name}`)])
    await new Caller(node, name).ask('POST', '/_skerry/batch', batch)
  }
  expect(node.store.readNow('archive/ada')!.data).toBe('{"title":"Logo","cost":9}')
  expect(node.store.readNow('archive/bob')!.data).toBe('{"title":"Logo"}')
})
