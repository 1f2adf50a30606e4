import { expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'
import { withhold } from '../server/withheld.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { COUNTED, FOUND, QUERIES, waysThatTell } from './reading.ts'

// Each way to read asks for the permission and the filters. The ways come from the routes, pages and messages of the
// node.

/**
 * Stands in data and paths that no request names. Counts and times of changes tell of entries too; the count of
 * withheld versions is status.
 */
const LEAK = /CLASSIFIED|^(1\n\{"result":)?\{"(count|lastEntry)":[1-9](?!.*withheld)/

const NEWS = { verbs: ['read'], paths: ['news/*'] }
const CALLERS = {
  operator: [{ verbs: ['read', 'admin'] }],
  reader: [{ verbs: ['read'] }],
  guest: [NEWS],
  scraper: [{ verbs: ['monitor'] }],
  caretaker: [NEWS, { verbs: ['admin'] }],
}

/** A node with wages that are current, earlier, deleted, withheld and watched. */
async function office(options: ServerOptions = {}): Promise<Server> {
  const tokenFile = await tokenFileOf(CALLERS)
  const node = await runningNode({
    tokenFile,
    keys: ['wages/*'],
    history: { '**': 5 },
    index: { 'wages/*': ['level'] },
    ...options,
  })
  const file = await node.putFile(new Blob(['CLASSIFIED']))
  const write = (path: string, data: string | null) =>
    node.store.write([{ path, decide: () => data }])
  for (const path of ['wages/ada', 'wages/CLASSIFIED', 'wages/CLASSIFIED-deleted']) {
    for (const level of [0, 1])
      await write(path, JSON.stringify({ level, note: 'CLASSIFIED', file }))
  }
  await write('wages/CLASSIFIED-deleted', null)
  await withhold(node, ['wages/CLASSIFIED-withheld'])
  await new Caller(node, 'operator').open('/wages/CLASSIFIED')
  return node
}

const leaks = (node: Server, name: string) => waysThatTell(node, name, LEAK)

test('the permission to read opens each way to read', async () => {
  expect(await leaks(await office(), 'operator')).toEqual(
    expect.arrayContaining([
      ...['/', '/wages/ada', ...QUERIES.map((query) => `/wages/*${query}`)],
      ...['keys', 'browse&group=wages', 'deletes', 'deleted', 'state'].map(
        (page) => `/?api=${page}`,
      ),
      ...[
        'history/wages/ada',
        'files/wages/ada',
        'feed/wages/*',
        'changes',
        'withheld',
        'export',
      ].map((name) => `/_skerry/${name}`),
      ...['/_pivot/activity/wages', '/_pivot/pivot/wages/*'],
      ...[
        'get wages/ada',
        'list wages/*',
        `list ${COUNTED}`,
        `list ${FOUND}`,
        `watch ${FOUND}`,
        'watch wages/*',
        'socket /wages/*',
      ],
    ]),
  )
})

test.each(['guest', 'scraper', 'caretaker'])(
  'no way to read tells a %s of other paths',
  async (name) => {
    expect(await leaks(await office(), name)).toEqual([])
  },
)

test.each<[string, ServerOptions]>([
  ['a read filter', { filters: { 'wages/*': { read: () => undefined } } }],
  ['a filter of lists', { filters: { 'wages/*': { readList: () => [] } } }],
  ['a static node', { static: true, filters: { 'news/*': { open: true } } }],
])('no way to read shows what %s hides', async (_, options) => {
  expect(await leaks(await office(options), 'reader')).toEqual([])
})
