import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../src/client.ts'
import { defineFilters, type StateWrite, type TypedState, typedState } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'

// The compiler holds most of this file, in `npm run check`.

const Booking = z.object({
  item: z.string(),
  days: z.number(),
  status: z.enum(['open', 'invoiced']),
  note: z.string().optional(),
  address: z.object({ city: z.string(), zip: z.string().optional() }).optional(),
})
type Booking = z.infer<typeof Booking>

type Json = string | number | null | Json[] | { [name: string]: Json }

interface Invoice {
  number: number
  lines: { booking: string; text?: string }[]
  labels?: Record<string, boolean>
  extra?: unknown
  tree?: Json
  parts?: Invoice[]
}

interface Paths {
  'companies/*': { name: string }
  'companies/*/bookings/*': Booking
  'companies/*/invoices/*': Invoice
  'stock/fuel': { left: number }
}

const company: string = 'acme'
const id: string = 'b1'
const saw: Booking = { item: 'saw', days: 2, status: 'open' }

test('a typed state is the state of the node, and each read has the type of its path', async () => {
  const node = await runningNode()
  const state = typedState<Paths>(node.state)
  expect(state).toBe(node.state)
  const { path, version } = await state.push(`companies/${company}/bookings/*`, saw)
  await state.patch(path, { note: 'blunt' }, { ifMatch: version })
  await state.add(path, { days: 1 })
  const booking = await state.get(path)
  expectTypeOf(booking!.data).toEqualTypeOf<Booking>()
  expect(booking!.data).toEqual({ ...saw, days: 3, note: 'blunt' })

  await state.transaction(async (read) => {
    const open = await read.list(`companies/${company}/bookings/*`, { where: { status: 'open' } })
    const { count } = await read.count(`companies/${company}/invoices/*`)
    return open.flatMap(({ path, index }, at) => [
      { op: 'patch', path, data: { status: 'invoiced', note: null } },
      {
        op: 'set',
        path: `companies/${company}/invoices/${count + at}`,
        data: { number: count + at, lines: [{ booking: index }], labels: { new: true } },
      },
    ])
  })
  const invoices = await state.list('companies/*/invoices/*', { orderBy: 'number' })
  expectTypeOf(invoices[0]!.data).toEqualTypeOf<Invoice>()
  expect(invoices).toHaveLength(1)
  expect(await state.delete('companies/*/bookings/*', { where: { status: 'invoiced' } })).toBe(1)
})

test('typed filters are ordinary filters, under narrower and wider patterns too', async () => {
  const filters = defineFilters<Paths>()({
    'companies/*/bookings/*': {
      schema: Booking,
      write(_path, booking, { before }) {
        expectTypeOf(booking).toEqualTypeOf<Booking>()
        if (before) return
        return { ...booking, status: 'open' }
      },
      read: (_path, entry) => ({ ...entry, data: { ...entry.data, note: undefined } }),
    },
    'companies/acme/invoices/*': {
      write(_path, invoice) {
        if (invoice.number < 0) throw new Error('no negative numbers')
      },
      readList: (_path, entries) => entries.filter(({ data }) => data.lines.length > 0),
    },
    'companies/acme/**': {
      onChange: ({ after }) =>
        expectTypeOf(after?.data).toEqualTypeOf<Booking | Invoice | undefined>(),
    },
    '**': { open: true },
  })
  const state = typedState<Paths>((await runningNode({ filters })).state)
  await state.set('companies/acme/bookings/1', { ...saw, status: 'invoiced', note: 'secret' })
  expect((await state.get('companies/acme/bookings/1'))?.data).toEqual(saw)
})

export async function writesThatCompile(state: TypedState<Paths>, ids: string[], any: string) {
  await state.batch([
    { op: 'set', path: `companies/${company}`, data: { name: 'Acme' }, ifNoneMatch: '*' },
    { op: 'patch', path: `companies/${company}/bookings/${id}`, data: { address: { zip: null } } },
    {
      op: 'push',
      path: 'companies/acme/invoices/*',
      data: { number: 1, lines: [], extra: { a: 1 } },
    },
    { op: 'add', path: 'stock/fuel', data: { left: -1 } },
    { op: 'delete', path: 'companies/*/bookings/*', where: { days: 0 } },
  ])
  await state.batch(
    ids.map((id) => ({ op: 'delete', path: `companies/${company}/bookings/${id}` })),
  )
  await state.transaction(() => [])
  await state.transaction(async (read) => {
    const fuel = await read.get('stock/fuel')
    if (!fuel) return []
    if (fuel.data.left > 9) return [{ op: 'delete', path: fuel.path }]
    return ids.map((id) => ({ op: 'set', path: `companies/${company}/bookings/${id}`, data: saw }))
  })
  await state.transaction(async (read) => [
    { op: 'add', path: 'stock/fuel', data: { left: 1 } },
    // The compiler passes no expected type into a spread.
    ...(await read.list('companies/*/bookings/*')).map(({ path }): StateWrite<Paths> => ({
      op: 'patch',
      path,
      data: { status: 'open' },
    })),
  ])
  await state.transaction(() => {
    const writes: StateWrite<Paths>[] = []
    for (const id of ids) writes.push({ op: 'set', path: `companies/${id}`, data: { name: id } })
    return writes
  })
  await state.transaction(async (read) => {
    const { path, data } = (await read.get('companies/acme/invoices/1'))!
    return [
      { op: 'set', path, data: { ...data, number: 2 } },
      { op: 'patch', path, data: { tree: { a: [1, { b: '' }] }, labels: { old: null } } },
      {
        op: 'delete',
        path: 'companies/*/bookings/*',
        where: { 'address.city': 'Oslo', $or: [{ days: { lt: 1 } }] },
      },
    ]
  })
  // A plain string can't be checked.
  await state.set(any, 1)
  expectTypeOf((await state.get(any))!.data).toBeUnknown()
  state.watch('stock/fuel', (fuel) => fuel?.data.left)
  state.watch(`companies/${company}/bookings/*`, (all) => all[0]?.data.days)
  state.watch('companies/*', { orderBy: 'name' }, (all) => all[0]?.data.name)
  await state.history('stock/fuel')
}

export async function mistakenCalls(state: TypedState<Paths>, ids: string[]) {
  const path = `companies/${company}/bookings/${id}` as const
  // @ts-expect-error -- a misspelt path
  await state.get(`companies/${company}/bokings/${id}`)
  // @ts-expect-error -- a misspelt glob
  await state.delete('company/*')
  // @ts-expect-error -- a misspelt glob
  state.watch('companies/*/bokings/*')
  // @ts-expect-error -- a misspelt field
  await state.list('companies/*/bookings/*', { where: { staus: 'open' } })
  // @ts-expect-error -- a misspelt field
  await state.count('companies/*/bookings/*', { sum: 'dais' })
  // @ts-expect-error -- a misspelt field
  await state.delete('companies/*/bookings/*', { where: { staus: 'open' } })
  // @ts-expect-error -- a missing field
  await state.set(path, { item: 'saw', days: 1 })
  // @ts-expect-error -- a misspelt field
  await state.push('companies/acme/bookings/*', { ...saw, noet: '' })
  // @ts-expect-error -- a misspelt field, through the path of an entry
  await state.patch((await state.get(path))!.path, { days: 1, noet: '' })
  // @ts-expect-error -- a required field can't be removed
  await state.patch(path, { days: null })
  // @ts-expect-error -- not a number
  await state.add(path, { item: 1 })
  // @ts-expect-error -- a misspelt field
  await state.batch([{ op: 'patch', path, data: { days: 1, noet: '' } }])
  // @ts-expect-error -- a misspelt field
  await state.batch(ids.map(() => ({ op: 'patch', path, data: { days: 1, noet: '' } })))
  // @ts-expect-error -- a misspelt path below a declared one
  await state.batch([{ op: 'delete', path: `companies/${company}/bokings/${id}` }])
  // @ts-expect-error -- the data of another path
  await state.batch([{ op: 'set', path, data: { name: 'Acme' } }])
  // @ts-expect-error -- a misspelt condition, which would not protect the entry
  await state.batch([{ op: 'delete', path, ifMach: 'v1' }])
  // @ts-expect-error -- a misspelt field
  await state.transaction(() => [
    { op: 'delete', path: 'companies/*/bookings/*', where: { days: 1, staus: 'open' } },
  ])
  await state.transaction(async (read) => {
    // @ts-expect-error -- a misspelt glob
    await read.list('compnies/*')
    return []
  })
  // @ts-expect-error -- a misspelt operation
  await state.transaction(() => ids.map(() => ({ op: 'put', path, data: saw })))
  // @ts-expect-error -- a misspelt value
  await state.transaction(async () => [{ op: 'patch', path, data: { status: 'opn' } }])
  // @ts-expect-error -- a misspelt path
  await state.transaction(() => ids.map((id) => ({ op: 'delete', path: `compnies/${id}` })))
  // @ts-expect-error -- a misspelt field beside a right one
  await state.transaction(async (_read) =>
    ids.flatMap(() => [{ op: 'patch', path, data: { days: 1, noet: '' } }]),
  )
  // @ts-expect-error -- a misspelt nested field
  await state.transaction(() => [{ op: 'patch', path, data: { address: { city: '', zp: '' } } }])
  // @ts-expect-error -- a misspelt field in a list
  await state.transaction(() => [
    { op: 'patch', path: 'companies/a/invoices/1', data: { lines: [{ booking: id, txt: '' }] } },
  ])
  // @ts-expect-error -- a misspelt field in the second of two writes
  await state.transaction(async () => [
    { op: 'patch', path, data: { days: 1 } },
    { op: 'patch', path, data: { days: 1, noet: '' } },
  ])
}

export function mistakenActions() {
  const define = defineAction<Paths>()
  const path = `companies/${company}/bookings/${id}` as const
  define({ run: () => [] })
  define<{ days: number }>({ run: (_read, { days }) => [{ op: 'patch', path, data: { days } }] })
  define({ run: async () => [id].map(() => ({ op: 'patch', path, data: { days: 1, note: '' } })) })
  // @ts-expect-error -- a misspelt field beside a right one
  define({ run: async (_read) => [{ op: 'patch', path, data: { days: 1, noet: '' } }] })
  // @ts-expect-error -- a misspelt path
  define({ run: () => [{ op: 'delete', path: 'companies/acme/bokings/1' }] })
  // @ts-expect-error -- a wrong value
  define({ run: () => [{ op: 'patch', path, data: { status: 'opn' } }] })
  const run = () => [{ op: 'delete' as const, path }]
  define({ run, guess: () => [{ op: 'patch', path, data: { days: 1 } }] })
  // @ts-expect-error -- a misspelt field in a guess
  define({ run, guess: () => [{ op: 'patch', path, data: { days: 1, noet: '' } }] })
}

export function mistakenFilters() {
  const define = defineFilters<Paths>()
  // @ts-expect-error -- a misspelt glob
  define({ 'companies/*/bokings/*': { ttlMs: 1 } })
  // @ts-expect-error -- a misspelt subtree
  define({ 'compnies/**': { ttlMs: 1 } })
  // @ts-expect-error -- a misspelt part
  define({ 'companies/*': { ttlMs: 1, wirte: () => undefined } })
  // @ts-expect-error -- a misspelt field that is read
  define({ 'companies/*': { onChange: ({ after }) => void after?.data.nmae } })
  // @ts-expect-error -- a wrong value that is stored
  define({ 'companies/*': { write: (_path, data) => ({ ...data, name: 1 }) } })
  // @ts-expect-error -- a misspelt field that is stored
  define({ 'companies/*': { write: (_path, data) => ({ ...data, nmae: '' }) } })
  // @ts-expect-error -- a misspelt field that is to be hidden
  define({ 'companies/*': { read: (_path, { data }) => ({ data: { ...data, nmae: undefined } }) } })
}
