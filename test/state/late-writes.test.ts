import { expect, test } from 'vitest'
import { z } from 'zod'
import type { ServerOptions } from '../../src/index.ts'
import type { ClientWrite } from '../../src/state/writes/client-write.ts'
import { runningNode } from '../server/running.ts'
import { SkippingClock } from './feed/scene.ts'

const CLIENT = '0123456789abcdef0123456789abcdef'

let saves = 0

const filters: ServerOptions['filters'] = {
  'lines/*': {
    write(_path, data) {
      const line = data as { days: number; rate: number }
      return { ...line, total: line.days * line.rate }
    },
  },
  'claims/*': {
    write(_path, data, { before }) {
      const claim = data as { euros: number }
      const isChanged = before && (before.data as typeof claim).euros !== claim.euros
      return isChanged ? { ...claim, approved: false } : claim
    },
  },
  'notes/*': { write: (_path, note) => ({ ...(note as object), saves: ++saves }) },
  'stock/*': {
    write(_path, data) {
      const stock = data as { left: number }
      if (stock.left < 0) throw new Error('too few are left')
      return { ...stock, worth: stock.left * 5 }
    },
  },
  'bookings/*': {
    schema: z.object({ from: z.int(), to: z.int() }).refine(({ from, to }) => from <= to),
  },
}

async function open() {
  const clock = new SkippingClock()
  const { state } = await runningNode({ filters }, clock.env)
  const results: unknown[] = []
  /** Stores `first`, patches it by `newer`, and then delivers a write from between the two. */
  async function merge(
    path: string,
    steps: Record<'first' | 'late' | 'newer', object>,
    kind: ClientWrite['kind'] = 'patch',
  ) {
    const { created } = await state.set(path, steps.first)
    clock.skip(1000)
    await state.patch(path, steps.newer)
    const [result] = await state.text.deliver(CLIENT, [
      { kind, path, data: JSON.stringify(steps.late), stamp: created + 1n },
    ])
    results.push(result)
    return (await state.get(path))!.data
  }
  return { merge, state, clock, results }
}

test.each([
  ['patch', { days: 3 }, 'written'],
  ['set', { days: 3, rate: 10, total: 10 }, 'partly'],
] as const)(
  'a filter computes its field from the merge of a late %s',
  async (kind, late, outcome) => {
    const { merge, results } = await open()
    const steps = { first: { days: 1, rate: 10 }, late, newer: { rate: 20 } }
    expect(await merge('lines/1', steps, kind)).toEqual({ days: 3, rate: 20, total: 60 })
    expect(results).toEqual([outcome])
  },
)

test.each(['patch', 'set'] as const)('a late %s ends a newer approval', async (kind) => {
  const { merge } = await open()
  const steps = { first: { euros: 40 }, late: { euros: 4000 }, newer: { approved: true } }
  expect(await merge('claims/1', steps, kind)).toEqual({ euros: 4000, approved: false })
})

test('a filter does not act on a value that has lost', async () => {
  const { merge, results } = await open()
  const first = { euros: 40, approved: true }
  const steps = { first, late: { euros: 4000, note: 'taxi' }, newer: { euros: 40 } }
  expect(await merge('claims/1', steps)).toEqual({ ...first, note: 'taxi' })
  expect(results).toEqual(['partly'])
})

test('a wholly overruled write stores nothing of its filter', async () => {
  const { merge, results } = await open()
  saves = 0
  const steps = { first: { title: 'a' }, late: { title: 'b' }, newer: { title: 'c' } }
  expect(await merge('notes/1', steps)).toEqual({ title: 'c', saves: 2 })
  expect(results).toEqual(['overruled'])
})

test("the device's next write wins over what a filter has set, and loses to newer fields", async () => {
  const { state, clock } = await open()
  const path = 'claims/1'
  const { created } = await state.set(path, { euros: 40 })
  clock.skip(1000)
  await state.patch(path, { approved: true, note: 'newer' })
  const results = await state.text.deliver(CLIENT, [
    { kind: 'patch', path, data: '{"euros":4000}', stamp: created + 1n },
    { kind: 'patch', path, data: '{"approved":"asked","note":"older"}', stamp: created + 2n },
  ])
  expect(results).toEqual(['written', 'partly'])
  expect((await state.get(path))!.data).toEqual({ euros: 4000, approved: 'asked', note: 'newer' })
})

test.each([
  ['patch', 20, { left: 17, worth: 85 }],
  ['set', 20, { left: 17, worth: 85 }],
  ['add', 20, { left: 27, worth: 135 }],
  ['patch', 2, { left: 7, worth: 35 }],
] as const)(
  'a filter sees the later sales on top of a late %s of %d',
  async (kind, left, stored) => {
    const { state, clock } = await open()
    const path = 'stock/lamp'
    const { created } = await state.set(path, { left: 10 })
    clock.skip(1000)
    await state.add(path, { left: -3 })
    await state.text.deliver(CLIENT, [
      { kind, path, data: `{"left":${left}}`, stamp: created + 1n },
    ])
    expect((await state.get(path))!.data).toEqual(stored)
  },
)

test.each(['patch', 'set'] as const)(
  'a late %s whose merge breaks the schema is refused',
  async (kind) => {
    const { merge, results } = await open()
    const steps = { first: { from: 1, to: 9 }, late: { from: 7, to: 12 }, newer: { to: 3 } }
    expect(await merge('bookings/1', steps, kind)).toEqual({ from: 1, to: 3 })
    expect(results).toMatchObject([{ code: 'SKERRY_SCHEMA_VIOLATED', issues: [{ path: [] }] }])
  },
)

test('a late patch that fits the schema only with the newer fields is stored', async () => {
  const { merge } = await open()
  const booking = { first: { from: 1, to: 9 }, late: { from: 5, to: 4 }, newer: { to: 7 } }
  expect(await merge('bookings/1', booking)).toEqual({ from: 5, to: 7 })
})
