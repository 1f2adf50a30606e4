import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import type { Reads } from '../../src/core/reads.ts'
import { skerryError } from '../../src/core/errors.ts'
import type { ValueState, ValueWrite } from '../../src/state/values.ts'
import type { LocalStore } from '../../src/store/local.ts'
import { meanwhile } from '../support/meanwhile.ts'
import { code, scene } from './scene.ts'

const DONE: ValueWrite[] = [{ op: 'set', path: 'done', data: true }]
const SAW = { where: { item: 'saw' } }
const AXE = { where: { item: 'axe' } }

/** A promise that the test resolves. */
function gate() {
  let open!: () => void
  const opened = new Promise<void>((resolve) => (open = resolve))
  return { open, opened }
}

const takeNumber = async (read: Reads, glob = 'invoices/*'): Promise<ValueWrite[]> => {
  const [last] = await read.list<{ n: number }>(glob, { orderBy: 'n', order: 'desc', limit: 1 })
  return [{ op: 'push', path: glob, data: { n: (last?.data.n ?? 0) + 1 } }]
}

type Read = (read: Reads) => Promise<unknown>
type Change = (values: ValueState, store: LocalStore) => Promise<unknown>

const get: Read = (read) => read.get('bookings/1')
const list: Read = (read) => read.list('bookings/*', SAW)
const count: Read = (read) => read.count('bookings/*', SAW)
const listTwice: Read = async (read) => [await list(read), await read.list('bookings/*', AXE)]

const CHANGES: [string, Read, Change, runs: number][] = [
  ['a patch of an entry that it has read', get, (v) => v.patch('bookings/1', { a: 1 }), 2],
  ['the creation of a missing one', (r) => r.get('bookings/9'), (v) => v.set('bookings/9', 1), 2],
  ['a new match of its list', list, (v) => v.push('bookings/*', { item: 'saw' }), 2],
  ['a new match of its count', count, (v) => v.push('bookings/*', { item: 'saw' }), 2],
  ['a new match of its first list', listTwice, (v) => v.push('bookings/*', { item: 'saw' }), 2],
  ['a new match of its second list', listTwice, (v) => v.push('bookings/*', { item: 'axe' }), 2],
  ['an entry that stops matching', list, (v) => v.patch('bookings/1', { item: 'lift' }), 2],
  ['a delete', list, (v) => v.delete('bookings/1'), 2],
  ['a range delete', get, (v) => v.delete('bookings/*'), 2],
  // A glob delete of the same caller holds back its later writes, so only another's can share their commit.
  ["another caller's range delete", get, (_, store) => store.deleteAll('bookings/*', () => {}), 2],
  ['another entry', get, (v) => v.patch('bookings/2', { a: 1 }), 1],
  ['an entry that its conditions leave out', list, (v) => v.patch('bookings/2', { a: 1 }), 1],
  ['a range delete elsewhere', list, (v) => v.delete('a/*'), 1],
]

async function rental(...given: Parameters<typeof scene>) {
  const made = await scene(...given)
  await made.fill(3)
  for (const [id, item] of ['drill', 'saw', 'lift'].entries())
    await made.values.set(`bookings/${id}`, { item })
  return made
}

test.each(CHANGES)('a transaction meets %s', async (_, reading, change, expected) => {
  const { values, store } = await rental()
  let runs = 0
  await values.transaction(async (read) => {
    await reading(read)
    if (++runs === 1) await meanwhile(() => change(values, store))
    return DONE
  })
  expect(runs).toBe(expected)
})

test.each(CHANGES)(
  'in its own commit, a transaction meets %s',
  async (_, reading, change, expected) => {
    const { values, engine, store } = await rental()
    const [write, disk] = [engine.write.bind(engine), gate()]
    let runs = 0
    let changed: Promise<unknown> | undefined
    const done = values.transaction(async (read) => {
      await reading(read)
      if (++runs > 1) return DONE
      // A slow commit lets the change and the transaction gather for the next one.
      vi.spyOn(engine, 'write').mockImplementationOnce((...given) =>
        disk.opened.then(() => write(...given)),
      )
      void meanwhile(() => values.set('slow', 1))
      await new Promise(setImmediate)
      changed = meanwhile(() => change(values, store))
      await new Promise(setImmediate)
      setImmediate(disk.open)
      return DONE
    })
    await done
    await changed
    expect(runs).toBe(expected)
  },
)

test('conditions do not narrow a read whose values a filter changes', async () => {
  const filters = { 'bookings/*': { read: () => ({ data: { item: 'saw' } }) } }
  const { values } = await rental({ filters })
  const counts: number[] = []
  await values.transaction(async (read) => {
    if (counts.push((await read.count('bookings/*', SAW)).count) === 1)
      await meanwhile(() => values.set('bookings/9', { item: 'lift' }))
    return DONE
  })
  expect(counts).toEqual([3, 4])
})

test.each([{ rewound: true }, { bulk: { patterns: ['bookings/*'], written: [] } }] as const)(
  'a transaction runs again after a commit that lists no changes: %o',
  async (commit) => {
    const { values, announce } = await rental()
    let runs = 0
    await values.transaction(async (read) => {
      await get(read)
      if (++runs === 1) await announce(commit)
      return DONE
    })
    expect(runs).toBe(2)
  },
)

test("a throw writes nothing, and reaches the caller unless the function's reads were stale", async () => {
  const { values, store } = await rental()
  const errors = [new Error('stale'), new Error('current')]
  let runs = 0
  const done = values.transaction(async (read) => {
    await get(read)
    if (runs === 0) await meanwhile(() => values.delete('bookings/1'))
    throw errors[runs++]!
  })
  await expect(done).rejects.toBe(errors[1])
  const { seq } = store
  const missing: ValueWrite = { op: 'patch', path: 'bookings/1', data: {} }
  await expect(values.transaction(() => [...DONE, missing])).rejects.toMatchObject({
    ...code('NOT_FOUND'),
    item: 1,
  })
  await expect(values.transaction(() => undefined as never)).rejects.toThrow('a list of writes')
  await expect(values.transaction(() => DONE, { idempotencyKey: 'a' } as never)).rejects.toThrow(
    'idempotencyKey',
  )
  expect([await values.transaction(() => []), store.seq]).toEqual([[], seq])
})

test('a commit that may have been stored is not repeated', async () => {
  const { values, store } = await rental()
  const write = store.write.bind(store)
  vi.spyOn(store, 'write').mockImplementationOnce(async (writes) => {
    await write(writes)
    throw skerryError('WRITE_FAILED', 'the answer is lost')
  })
  await expect(values.transaction(takeNumber)).rejects.toMatchObject(code('WRITE_FAILED'))
  expect(await values.list('invoices/*')).toHaveLength(1)
})

test('a delete by glob covers the entries at the time of its commit', async () => {
  const { values, store } = await rental()
  const write = store.write.bind(store)
  vi.spyOn(store, 'write').mockImplementationOnce(async (writes) => {
    await write([{ path: 'bookings/late', decide: () => '1' }])
    return write(writes)
  })
  expect(await values.transaction(() => [{ op: 'delete', path: 'bookings/*' }])).toEqual([
    { deleted: 4 },
  ])
})

test('a transaction sees the writes that its program has made before it, awaited or not', async () => {
  const { values } = await rental()
  const earlier = [values.delete('a/*'), values.set('invoices/first', { n: 7 })]
  expect(await values.transaction(takeNumber)).toMatchObject([{ entry: { data: { n: 8 } } }])
  await Promise.all(earlier)
})

test.each([8, 64])(
  '%i callers who conflict take turns, and each runs about once for a commit',
  async (callers) => {
    const { values } = await scene()
    let runs = 0
    const order: number[] = []
    const caller = async (_: unknown, id: number) => {
      for (let round = 0; round < 4; round++) {
        await values.transaction((read) => (runs++, takeNumber(read)))
        order.push(id)
      }
    }
    await Promise.all(Array.from({ length: callers }, caller))
    const numbers = (await values.list<{ n: number }>('invoices/*', { orderBy: 'n' })).map(
      ({ data }) => data.n,
    )
    expect(numbers).toEqual(order.map((_, at) => at + 1))
    expect(runs).toBeLessThanOrEqual(5 * callers + 4)
    expect(new Set(order.slice(0, callers + 4)).size).toBe(callers)
  },
)

test('a function that hangs in its turn delays only those that read the same, and for at most 10 s', async () => {
  const { values, pass } = await scene()
  let runs = 0
  const hung = gate()
  const first = values.transaction(async (read) => {
    const writes = await takeNumber(read, 'acme/*')
    if (++runs === 1) await meanwhile(() => values.set('acme/other', { n: 1 }))
    else await hung.opened
    return writes
  })
  await pass(1000)
  const second = values.transaction((read) => takeNumber(read, 'acme/*'))
  await Promise.all([1, 2].map(() => values.transaction((read) => takeNumber(read, 'zeta/*'))))
  await pass(8000)
  expect(await values.list('acme/*')).toHaveLength(1)
  await pass(1000)
  expect(await second).toMatchObject([{ entry: { data: { n: 2 } } }])
  hung.open()
  await expect(first).rejects.toMatchObject({
    ...code('TRANSACTION_BUSY'),
    status: 503,
    message: expect.stringContaining("'acme/*'") as string,
  })
})

test('a function for transactions can also read from the state itself', async () => {
  expect(await takeNumber((await scene()).values)).toMatchObject([{ data: { n: 1 } }])
})

test('a slow transaction without a conflict succeeds', async () => {
  const { values, pass } = await scene()
  const slow = async (read: Reads) => (await pass(60_000), takeNumber(read))
  expect(await values.transaction(slow)).toHaveLength(1)
})

test('concurrent transactions equal their serial run in the order of their commits', async () => {
  const cell = fc.nat(3)
  const program = fc.record({ get: cell, least: fc.nat(6), target: cell, deletes: fc.boolean() })
  await fc.assert(
    fc.property(
      fc.array(program, { maxLength: 8 }),
      fc.scheduler(),
      async (programs, scheduler) => {
        const { values, store } = await scene()
        const order: number[] = []
        store.watch(({ changes }) => {
          for (const { entry } of changes) if (entry.path === 'last') order.push(Number(entry.data))
        })
        const running = programs.map(({ get, least, target, deletes }, id) =>
          values.transaction(async (read) => {
            const one = await read.get<{ n: number }>(`cells/${get}`)
            await scheduler.schedule(Promise.resolve())
            const { count } = await read.count('cells/*', { where: { n: { gte: least } } })
            await scheduler.schedule(Promise.resolve())
            const [path, n] = [`cells/${target}`, (one?.data.n ?? 0) + 2 * count + 1]
            return [
              deletes ? { op: 'delete', path } : { op: 'set', path, data: { n } },
              { op: 'set', path: `results/${id}`, data: n },
              { op: 'set', path: 'last', data: id },
            ]
          }),
        )
        await scheduler.waitFor(Promise.all(running))
        const model = new Map<number, number>()
        for (const id of order) {
          const { get, least, target, deletes } = programs[id]!
          const count = [...model.values()].filter((n) => n >= least).length
          const n = (model.get(get) ?? 0) + 2 * count + 1
          expect((await values.get(`results/${id}`))!.data).toBe(n)
          if (deletes) model.delete(target)
          else model.set(target, n)
        }
        expect(order).toHaveLength(programs.length)
      },
    ),
  )
})
