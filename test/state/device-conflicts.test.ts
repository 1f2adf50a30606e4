import { expect, test, vi } from 'vitest'
import { timestampOf } from '../../src/core/entry.ts'
import { Query } from '../../src/core/query/query.ts'
import { invalidRange } from '../../src/core/query/words.ts'
import type { StateEntry } from '../../src/core/value.ts'
import { baseText, renamedClient } from '../../src/core/write-base.ts'
import type { ClientWrite } from '../../src/state/writes/client-write.ts'
import { runningNode } from '../server/running.ts'

const path = 'tasks/1'
const [ADA, BOB] = ['a'.repeat(32), 'b'.repeat(32)]

type Step = [client: string, kind: ClientWrite['kind'], data?: unknown]

/** Stores a value, and delivers writes of devices that have read only that. */
async function nodeWith(first: unknown, options: Parameters<typeof runningNode>[0] = {}) {
  const onDeviceConflict = vi.fn()
  const node = await runningNode({ ...options, onDeviceConflict })
  const state = node.state.text
  const seenAt = timestampOf(await state.set(path, JSON.stringify(first)))
  const seen = (await node.state.get(path))!.data
  let stamp = seenAt
  async function send(client: string, writes: ClientWrite[]) {
    const reports = new Map<ClientWrite, string>()
    const results = await state.deliver(client, writes, undefined, reports)
    for (const result of results) expect(result).toMatch(/^(written|known)$/)
    return [...reports.values()].map((text) => JSON.parse(text) as Record<string, unknown>)
  }
  function writeOf([, kind, data]: Step): ClientWrite {
    const base =
      kind === 'add' ? undefined : baseText(seenAt, seen, kind === 'patch' ? data : undefined, [])
    return {
      kind,
      path,
      data: kind === 'delete' ? '' : JSON.stringify(data),
      stamp: (stamp += 10n),
      base,
    }
  }
  const deliver = (step: Step, more: Partial<ClientWrite> = {}) =>
    send(step[0], [{ ...writeOf(step), ...more }])
  return { state, deliver, send, writeOf, onDeviceConflict }
}

const FIRST = { tags: [{ a: 1, b: 2 }], at: { x: 0, y: 0 }, n: 0 }

test.each<[string, Step[], string[]?, unknown?]>([
  [
    'an array',
    [
      [ADA, 'patch', { tags: [1] }],
      [BOB, 'patch', { tags: [2], n: 1 }],
    ],
    ['tags'],
    { tags: [1] },
  ],
  [
    'a new field',
    [
      [ADA, 'patch', { constructor: 1 }],
      [BOB, 'set', FIRST],
    ],
    ['constructor'],
    { constructor: 1 },
  ],
  [
    'a removal',
    [
      [ADA, 'patch', { n: null }],
      [BOB, 'set', FIRST],
    ],
    ['n'],
    {},
  ],
  [
    'a delete',
    [
      [ADA, 'patch', { n: 1 }],
      [BOB, 'delete'],
    ],
    ['n'],
    { ...FIRST, n: 1 },
  ],
  [
    'no object',
    [
      [ADA, 'set', 'text'],
      [BOB, 'set', FIRST],
    ],
    [],
    'text',
  ],
  [
    'a nested edit beside an own one',
    [
      [ADA, 'patch', { at: { x: 1 } }],
      [BOB, 'patch', { at: { y: 1 } }],
      [BOB, 'set', FIRST],
    ],
    ['at'],
    { at: { x: 1, y: 1 } },
  ],
  [
    'another leaf',
    [
      [ADA, 'patch', { at: { x: 1 } }],
      [BOB, 'patch', { at: { y: 1 } }],
    ],
  ],
  [
    'the same value',
    [
      [ADA, 'patch', { n: 1 }],
      [BOB, 'patch', { n: 1 }],
    ],
  ],
  [
    'reordered fields',
    [
      [ADA, 'patch', { tags: [{ b: 2, a: 1 }] }],
      [BOB, 'delete'],
    ],
  ],
  [
    'counters',
    [
      [ADA, 'add', { n: 1 }],
      [BOB, 'add', { at: { x: 1 } }],
      [BOB, 'set', FIRST],
    ],
  ],
  [
    'a tombstone',
    [
      [ADA, 'delete'],
      [BOB, 'set', 1],
    ],
  ],
  [
    'a second delete',
    [
      [ADA, 'delete'],
      [BOB, 'delete'],
    ],
  ],
  [
    'own writes',
    [
      [BOB, 'set', { n: 1 }],
      [renamedClient(BOB, ADA), 'set', { n: 2 }],
      [BOB, 'delete'],
    ],
  ],
])('only an unseen edit of another writer is reported: %s', async (_, steps, fields, replaced) => {
  const { deliver } = await nodeWith(FIRST)
  const reports = []
  for (const step of steps) reports.push(...(await deliver(step)))
  expect(reports).toEqual(fields ? [{ path, fields, replaced }] : [])
})

test('a repeated delivery gets only the path, and calls no hook', async () => {
  const { deliver, send, writeOf, onDeviceConflict } = await nodeWith({ n: 0 })
  await deliver([ADA, 'patch', { n: 1 }])
  const writes = [writeOf([BOB, 'patch', { n: 2 }]), writeOf([BOB, 'patch', { n: 3 }])]
  await send(BOB, writes)
  expect(await send(BOB, writes)).toEqual([{ path }])
  expect(onDeviceConflict).toHaveBeenCalledTimes(1)
})

test.each(['{', '7', '[1,{}]', '["1","x"]', `["${2n ** 62n}",{}]`])(
  'a write with the malformed or newer base %s is not checked',
  async (base) => {
    const { deliver } = await nodeWith({ n: 0 })
    expect(await deliver([BOB, 'patch', { n: 2 }], { base })).toEqual([])
  },
)

test('a field that a read filter hides or computes is neither compared nor returned', async () => {
  const { deliver } = await nodeWith(
    { n: 0, m: 0, pin: 1 },
    {
      filters: {
        'tasks/*': {
          read: (_, entry) => {
            const { n, m } = entry.data as { n: number; m: number }
            return { ...entry, data: { n, m, twice: 2 * m } }
          },
        },
      },
    },
  )
  await deliver([ADA, 'patch', { n: 1, pin: 2 }])
  expect(await deliver([BOB, 'patch', { m: 1, pin: 3 }])).toEqual([])
  expect(await deliver([BOB, 'delete'])).toEqual([
    { path, fields: ['n'], replaced: { n: 1, m: 1, twice: 2 } },
  ])
})

test.each([
  ['no entry', undefined, 0],
  ['only the new value', [2], 0],
  ['only the old value', [1], 0],
  ['both values', [1, 2], 1],
])(
  'a writer who may read %s gets a report only of what stays readable',
  async (_, readable, count) => {
    const { deliver } = await nodeWith({ n: 0 })
    const permissions = (readable ?? []).map((n) => ({
      paths: ['tasks/*'],
      scope: new Query({ where: { n } }, invalidRange),
    }))
    const by = {
      may: (verb: string) => verb === 'write',
      conditions: (verb: string) => (verb === 'read' ? permissions : []),
    }
    await deliver([ADA, 'patch', { n: 1 }])
    expect(await deliver([BOB, 'patch', { n: 2 }], { by })).toHaveLength(count)
  },
)

test('a path that is closed to reads is not checked', async () => {
  const node = await runningNode({ static: true, filters: { [path]: { write: () => undefined } } })
  const state = node.state.text
  const stamp = timestampOf(await state.set(path, '1')) + 1n
  const write: ClientWrite = { kind: 'set', path, data: '2', stamp, base: '["0",null]' }
  const reports = new Map<ClientWrite, string>()
  expect(await state.deliver(BOB, [write], undefined, reports)).toEqual(['written'])
  expect(reports.size).toBe(0)
})

const refuse = () => {
  throw new Error('no')
}

test.each([
  ['read', 'refuses', refuse],
  ['readList', 'hides', () => []],
  ['readList', 'picks an entry that is not there', () => [undefined]],
  ['beforeRead', 'refuses', refuse],
  ['beforeRead', 'hangs', () => new Promise(() => undefined)],
])('if %s %s, the write succeeds and the device is told nothing', async (name, _, later) => {
  const hook = vi.fn((_path: string, value: unknown) => value)
  const { deliver } = await nodeWith({ n: 0 }, { filters: { 'tasks/*': { [name]: hook } } })
  await deliver([ADA, 'patch', { n: 1 }])
  hook.mockImplementation(later)
  expect(await deliver([BOB, 'patch', { n: 2 }])).toEqual([])
})

test('a read filter may start a write of its own during the check', async () => {
  const read = vi.fn((_path: string, entry: StateEntry) => entry)
  const { state, deliver } = await nodeWith({ n: 0 }, { filters: { 'tasks/*': { read } } })
  await deliver([ADA, 'patch', { n: 1 }])
  let logged: Promise<unknown> | undefined
  read.mockImplementation((_, entry) => {
    logged ??= state.set('lastRead', '1')
    return entry
  })
  expect(await deliver([BOB, 'patch', { n: 2 }])).toHaveLength(1)
  expect(await logged).toMatchObject({ path: 'lastRead' })
})

test('the fields that a migration has added are no conflict, but an edit under the other name is', async () => {
  const migrations = {
    'tasks/*': [
      { from: 'text', to: 'note' },
      { to: 'rank', default: 1 },
    ],
  }
  const { state, deliver } = await nodeWith({ text: 'Draft' }, { migrations })
  const base = baseText(timestampOf((await state.get(path))!), { text: 'Draft' }, undefined, [])
  expect(await deliver([ADA, 'set', { text: 'By Ada', rank: 2 }], { base })).toEqual([])
  expect(await deliver([BOB, 'patch', { note: 'By Bob' }])).toEqual([
    { path, fields: ['note'], replaced: { note: 'By Ada' } },
  ])
})

test('an answer has up to 1 MiB of values, and an entry above 256 KiB is not checked', async () => {
  const { state, send } = await nodeWith(0)
  const writes: ClientWrite[] = []
  for (const [n, size] of [250, 250, 250, 250, 250, 270].entries()) {
    const { path, created } = await state.set(`big/${n}`, `"${''.padEnd(1000 * size)}"`)
    writes.push({ kind: 'delete', path, data: '', stamp: created + 1n, base: '["0",null]' })
  }
  expect((await send(BOB, writes)).map((report) => 'replaced' in report)).toEqual([
    true,
    true,
    true,
    true,
    false,
  ])
})
