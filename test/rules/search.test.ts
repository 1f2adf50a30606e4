import { expect, test } from 'vitest'
import type { ServerOptions } from '../../src/index.ts'
import { connected } from '../client/connected.ts'
import { names } from '../core/query/shop.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'

// Permissions and read filters come before the match, the rank, the limit and the count of a search.

const fields = ['name', 'notes']
const textIndex = { 'a/*': fields }
const ALL = { verbs: ['read'], paths: ['a/*'] }
const OWN = { ...ALL, where: { owner: '{sub}' } }
const isOwn = ({ data }: { data: unknown }) => (data as { owner: string }).owner === 'ada'

test.for<[string, object, ServerOptions]>([
  ['a row-level permission, in a scan', OWN, { textIndex: {} }],
  ['a row-level permission', OWN, {}],
  ['a row-level permission on an indexed field', OWN, { index: { 'a/*': ['owner'] } }],
  ['a permission for some paths', { ...ALL, paths: ['a/pot', 'a/steak'] }, {}],
  [
    'a read filter',
    ALL,
    { filters: { 'a/*': { read: (_, entry) => (isOwn(entry) ? entry : undefined) } } },
  ],
  [
    'a filter of lists',
    ALL,
    { filters: { 'a/*': { readList: (_, entries) => entries.filter(isOwn) } } },
  ],
])('no search shows or counts an entry that is hidden by %s', async ([, permission, options]) => {
  const tokenFile = await tokenFileOf({ ada: [permission] })
  const node = await runningNode({ textIndex, tokenFile, ...options })
  await node.state.set('a/hidden', { owner: 'bob', name: 'Tea' })
  await node.state.set('a/pot', { owner: 'ada', name: 'Teapot' })
  await node.state.set('a/steak', { owner: 'ada', name: 'Steak' })
  const query = { search: { text: 'tea', fields }, readable: true }
  const watches = []
  for (const more of [{}, { offline: true }]) {
    const client = connected(node.url, { token: 'ada-0123456789abcdef', ...more })
    expect(names(await client.list('a/*', { ...query, limit: 1 }))).toBe('pot')
    expect((await client.count('a/*', query)).count).toBe(2)
    const watch = client.watch('a/*', { ...query, limit: 2 })
    await expect.poll(() => names(watch.value)).toBe('pot steak')
    watches.push(watch)
  }
  const [caller, target] = [
    new Caller(node, 'ada'),
    '/a/*?search=tea&searchFields=name&readable&limit=1',
  ]
  for (const answer of [await caller.ask('GET', target), (await caller.open(target)).first])
    expect(answer.match(/a\/\w+/g)).toEqual(['a/pot'])
  await node.state.set('a/later', { owner: 'bob', name: 'Tea' })
  await node.state.patch('a/steak', { name: 'Steak and tea' })
  for (const watch of watches) await expect.poll(() => names(watch.value)).toBe('steak pot')
})

test('a search sees the text that a read filter shows, not the indexed one', async () => {
  const { state } = await runningNode({
    textIndex,
    filters: { 'a/*': { read: (_, entry) => ({ ...entry, data: { name: 'shown' } }) } },
  })
  await state.set('a/1', { name: 'secret', notes: 'secret' })
  for (const [text, count] of [
    ['secret', 0],
    ['shown', 1],
  ] as const) {
    expect(await state.list('a/*', { search: { text, fields } })).toHaveLength(count)
    expect(await state.count('a/*', { search: { text, fields } })).toMatchObject({ count })
  }
})
