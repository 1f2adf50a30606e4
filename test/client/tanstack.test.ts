import { BasicIndex, createCollection, createLiveQueryCollection, eq, sum } from '@tanstack/db'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Client, ClientOptions } from '../../src/client.ts'
import { collectionOptions, joinState } from '../../src/tanstack.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { runningNode } from '../server/running.ts'
import { connected, untilOnline } from './connected.ts'
import { lineTo, NOWHERE } from './offline/tablet.ts'

const KEPT = { offline: true, keep: ['bookings/*', 'customers/*'] }

/** Joins each customer with the sum of their bookings. */
function screenOf(given: Client | (() => Client | undefined)) {
  const getClient = typeof given === 'function' ? given : () => given
  const collectionOf = <T>(glob: `${string}/*`) =>
    createCollection({
      ...collectionOptions(() => getClient()?.watch<T>(glob)),
      autoIndex: 'eager',
      defaultIndexType: BasicIndex,
    })
  const bookings = collectionOf<{ customer: string; cents: number }>('bookings/*')
  const customers = collectionOf<{ name: string }>('customers/*')
  const totals = createLiveQueryCollection((query) =>
    query
      .from({ customer: customers })
      .leftJoin({ booking: bookings }, ({ customer, booking }) =>
        eq(booking.data.customer, customer.index),
      )
      .groupBy(({ customer }) => customer.data.name)
      .select(({ customer, booking }) => ({
        name: customer.data.name,
        cents: sum(booking.data.cents),
      })),
  )
  totals.subscribeChanges(() => undefined)
  onTestFinished(async () => {
    for (const each of [totals, bookings, customers]) await each.cleanup()
  })
  const shown = () => totals.toArray.map(({ name, cents }) => `${name} ${cents}`).sort()
  return { bookings, totals, shown, lists: joinState(bookings, customers) }
}

async function nodeWithBookings(readable = ['**']) {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read', 'write'], paths: readable }] })
  const node = await runningNode({ tokenFile })
  await node.state.batch([
    { op: 'set', path: 'customers/kai', data: { name: 'Kai' } },
    { op: 'set', path: 'customers/mia', data: { name: 'Mia' } },
    { op: 'set', path: 'bookings/1', data: { customer: 'kai', cents: 1 } },
    { op: 'set', path: 'bookings/2', data: { customer: 'kai', cents: 20 } },
    { op: 'set', path: 'bookings/3', data: { customer: 'mia', cents: 300 } },
  ])
  const line = await lineTo(node)
  const user = { token: 'ada-0123456789abcdef' }
  const connect = (options: ClientOptions) =>
    connected(line.url, { ...options, token: () => user.token })
  return { node, line, user, connect }
}

/** TanStack DB logs each query that stops because of a collection's error. */
function silenceErrors(): void {
  const spy = vi.spyOn(console, 'error').mockImplementation(() => undefined)
  onTestFinished(() => spy.mockRestore())
}

test.each<[string, ClientOptions]>([
  ['offline', KEPT],
  ['without offline', {}],
])('a join follows changes, and is empty after a sign-out, %s', async (_, options) => {
  silenceErrors()
  const { node, user, connect } = await nodeWithBookings()
  const client = connect(options)
  const { shown, lists } = screenOf(client)
  await expect.poll(shown).toEqual(['Kai 21', 'Mia 300'])
  await expect.poll(lists.snapshot).toEqual({ complete: true, live: true, failure: undefined })

  await node.state.patch('bookings/2', { customer: 'mia' })
  await node.state.set('customers/kai', { name: 'Kay' })
  await node.state.delete('bookings/3')
  await expect.poll(shown).toEqual(['Kay 1', 'Mia 20'])

  user.token = ''
  await client.refreshUser()
  await expect.poll(shown).toEqual([])
  expect(lists.snapshot().complete).toBe(false)

  user.token = 'ada-0123456789abcdef'
  await client.refreshUser()
  await expect.poll(shown).toEqual(['Kay 1', 'Mia 20'])
})

test.each(['close', 'erase'] as const)(
  'a join is emptied by %s, and follows the next client',
  async (end) => {
    const { node, connect } = await nodeWithBookings()
    let client = connect(KEPT)
    const { shown, lists } = screenOf(() => client)
    await expect.poll(shown).toEqual(['Kai 21', 'Mia 300'])
    await client[end]()
    expect([shown(), lists.snapshot().complete]).toEqual([[], false])
    await node.state.delete('customers/kai')
    client = connect({})
    await expect.poll(shown).toEqual(['Mia 300'])
    await expect.poll(lists.snapshot).toEqual({ complete: true, live: true, failure: undefined })
  },
)

test('a collection that starts without a client waits for one', async () => {
  const { connect } = await nodeWithBookings()
  const app: { client?: Client } = {}
  const { shown } = screenOf(() => app.client)
  app.client = connect({})
  await expect.poll(shown).toEqual(['Kai 21', 'Mia 300'])
})

test('an offline write shows as a pending row, and no other row is written', async () => {
  const { line, connect } = await nodeWithBookings()
  const client = connect(KEPT)
  const { bookings, shown, lists } = screenOf(client)
  await client.sync.caughtUp()
  await expect.poll(shown).toEqual(['Kai 21', 'Mia 300'])
  line.cut()
  await untilOnline(client, false)
  expect(lists.snapshot()).toMatchObject({ complete: true, live: false })

  const changes: unknown[] = []
  bookings.subscribeChanges((all) => changes.push(...all))
  await client.add('bookings/2', { cents: 4000 })
  expect(shown()).toEqual(['Kai 4021', 'Mia 300'])
  expect(changes).toMatchObject([{ key: 'bookings/2', value: { pending: true } }])
  expect(() => bookings.delete('bookings/1')).toThrow(/onDelete/)

  line.heal()
  await client.sync.caughtUp()
  await expect.poll(() => bookings.get('bookings/2')?.pending).toBeUndefined()
})

test('a join is ready without a node, and says that its lists are incomplete', async () => {
  const client = connected(NOWHERE, { offline: true })
  const { totals, shown, lists } = screenOf(client)
  await totals.preload()
  await client.set('customers/kai', { name: 'Kai' })
  await expect.poll(shown).toEqual(['Kai 0'])
  expect(lists.snapshot()).toEqual({ complete: false, live: false, failure: undefined })
  expect(lists.snapshot()).toBe(lists.snapshot())
})

test('a join with a forbidden list fails, and still drops its other rows at a sign-out', async () => {
  silenceErrors()
  const { user, connect } = await nodeWithBookings(['customers/*'])
  const client = connect({})
  await new Promise((resolve) => client.watch('customers/*', resolve))
  const { totals, shown, lists } = screenOf(client)
  const states: unknown[] = []
  lists.subscribe(() => states.push(lists.snapshot()))
  await expect.poll(() => totals.status).toBe('error')
  expect(states.at(-1)).toMatchObject({ complete: false, failure: { status: 403 } })
  expect(shown()).toEqual(['Kai 0', 'Mia 0'])

  user.token = ''
  await client.refreshUser()
  await expect.poll(shown).toEqual([])
  expect(totals.status).toBe('error')
})

test('a collection closes its watch when it is cleaned up, and opens one when it is used again', async () => {
  const { connect } = await nodeWithBookings()
  const client = connect({})
  const closed: unknown[] = []
  const bookings = createCollection(
    collectionOptions(() => {
      const watch = client.watch('bookings/*')
      closed.push(vi.spyOn(watch, 'close'))
      return watch
    }),
  )
  for (const run of [0, 1]) {
    expect(await bookings.toArrayWhenReady()).toHaveLength(3)
    await bookings.cleanup()
    expect(closed[run]).toHaveBeenCalledOnce()
    expect(bookings.utils.snapshot().complete).toBe(false)
  }
})
