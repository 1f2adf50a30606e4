import { describe, expect, test } from 'vitest'
import type { Filter, ServerOptions } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { waysThatTell } from './reading.ts'
import { DATA, PATH, WAYS } from './writing.ts'

// A narrower filter removes no rule of a wider one, on any way to read or write.

async function start(options: ServerOptions) {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read', 'write', 'delete'] }] })
  return runningNode({ tokenFile, history: { '**': 5 }, ...options })
}

function without(field: string): Filter['read'] {
  return (_path, entry) => ({ ...entry, data: { ...entry.data, [field]: undefined } })
}

const hidesDrafts: Filter['read'] = (_path, entry) => ('draft' in entry.data ? undefined : entry)

test.each<[string, ServerOptions]>([
  [
    'openRead',
    { static: true, openRead: ['wages/*'], filters: { '**': { read: without('note') } } },
  ],
  ['open', { static: true, open: ['wages/*'], filters: { '**': { read: without('note') } } }],
  ['read', { filters: { '**': { read: without('note') }, 'wages/*': { read: without('draft') } } }],
  [
    'a read that removes the reason to hide',
    { filters: { '**': { read: hidesDrafts }, 'wages/*': { read: without('draft') } } },
  ],
  [
    'readList',
    { filters: { '**': { readList: () => [] }, 'wages/*': { readList: (_path, all) => all } } },
  ],
])('%s on a narrower pattern shows nothing that a wider one hides', async (_name, options) => {
  const node = await start(options)
  const data = '{"level":1,"draft":true,"note":"CLASSIFIED"}'
  await node.store.write([{ path: 'wages/ada', decide: () => data }])
  expect(await waysThatTell(node, 'ada', /CLASSIFIED/)).toEqual([])
})

describe.each<[string, Filter]>([
  ['open', { open: true }],
  ['write and delete', { write: () => undefined, delete: () => undefined }],
])('%s on a narrower pattern', (_name, narrow) => {
  test('leaves the refusals of a wider one in force', async () => {
    const filters = { '**': { write: () => false, delete: () => false }, 'stock/*': narrow }
    const node = await start({ filters })
    for (const data of ['{"count":1}', '{"count":2}'])
      await node.store.write([{ path: PATH, decide: () => data }])
    const caller = new Caller(node, 'ada')
    for (const [name, write] of Object.entries(WAYS)) {
      const { socket } = await caller.open('/_skerry/live?protocol=2')
      expect(await write({ node, caller, socket, data: DATA }), name).toContain('FILTER_REFUSED')
    }
    expect(await node.state.list('stock/*')).toMatchObject([{ data: { count: 2 } }])
  })
})
