import { expect, test, vi } from 'vitest'
import type { ActionCall } from '../../src/core/action.ts'
import { SkerryError } from '../../src/core/errors.ts'
import type { Reads } from '../../src/core/reads.ts'
import type { ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { type ClientWrite, readDelivery } from '../../src/state/writes/client-write.ts'
import { runningNode } from '../server/running.ts'

const CLIENT = 'c'.repeat(32)
const ada = { name: 'ada', authenticated: true, may: () => false }

interface Booking {
  readonly seat: string
  readonly isNumbered?: boolean
}

async function open(options: ServerOptions = {}) {
  const run = vi.fn(async (read: Reads, { seat, isNumbered }: Booking, call: ActionCall) => {
    if (await read.get(`seats/${seat}`)) call.refuse(`${seat} is taken`)
    const number = isNumbered && (await read.count('seats/*')).count + 1
    const writes = [
      { op: 'set', path: `seats/${seat}`, data: { number } },
      { op: 'add', path: 'stock/tickets', data: { left: -1 } },
    ]
    return { writes, result: number || seat }
  })
  // A time slice that runs out would end a commit.
  const env = { ...machineEnv, monotonicMs: () => 0 }
  const node = await runningNode({ actions: { 'book/*': { run } }, ...options }, env)
  await node.state.set('stock/tickets', { left: 1000 })
  let stamp = node.store.time()
  const queue = (booking: Booking) => {
    const place = `"outbox":"${CLIENT}","after":${stamp},"stamp":${++stamp}`
    const json = `[{"kind":"set","path":"_skerry/call/book/${stamp}","data":${JSON.stringify(booking)},${place}}]`
    return readDelivery(json, ada)[0] as ClientWrite
  }
  async function deliver(calls: readonly ClientWrite[]) {
    let commits = 0
    const unwatch = node.store.watch(() => commits++)
    const from = { caller: 'ada', ended: new Set<() => void>() }
    const results = await node.state.text.deliver(CLIENT, calls, from).finally(unwatch)
    return { commits, results: results.map((one) => (one instanceof SkerryError ? one.code : one)) }
  }
  const listSeats = async () => (await node.state.keys('seats/*')).map((path) => path.slice(6))
  const readStock = async () => (await node.state.get<{ left: number }>('stock/tickets'))!.data.left
  return { node, run, queue, deliver, listSeats, readStock }
}

test.for([10, 100])('%i calls share commits, each with its own number and result', async (n) => {
  const { run, queue, deliver, readStock } = await open()
  const calls = Array.from({ length: n }, (_, seat) => queue({ seat: `s${seat}` }))
  const { commits, results } = await deliver(calls)
  expect(results).toEqual(calls.map(() => 'written'))
  expect(commits).toBe(1)
  expect(run).toHaveBeenCalledTimes(n)
  const returned = calls.map((_, seat) => `"s${seat}"`)
  expect(calls.map((call) => call.returned)).toEqual(returned)
  expect(calls.map(({ decided }) => [decided!.trail[0]!.number, decided!.entries!.length])).toEqual(
    calls.map((_, at) => [at + 1, 3]),
  )

  const again = calls.map((call) => ({ ...call, returned: undefined }))
  expect(await deliver(again)).toEqual({ commits: 0, results: calls.map(() => 'known') })
  expect(again.map((call) => call.returned)).toEqual(returned)
  expect(await readStock()).toBe(1000 - n)
})

test('a call that reads what an earlier one writes waits for it, and runs once', async () => {
  const { run, queue, deliver } = await open()
  const calls = ['a', 'b', 'c'].map((seat) => queue({ seat, isNumbered: true }))
  await deliver(calls)
  expect(calls.map(({ returned }) => returned)).toEqual(['1', '2', '3'])
  expect(run).toHaveBeenCalledTimes(3)
})

test('a refusal ends the group, and no later call runs', async () => {
  const { run, queue, deliver, listSeats } = await open()
  const { results } = await deliver(['a', 'b', 'a', 'c'].map((seat) => queue({ seat })))
  expect(results).toEqual(['written', 'written', 'SKERRY_ACTION_REFUSED'])
  expect(await listSeats()).toEqual(['a', 'b'])
  expect(run).toHaveBeenCalledTimes(3)
})

const REFUSING_B = { filters: { 'seats/b': { write: () => false } } }

test('no call is stored behind one that its commit refuses', async () => {
  const { queue, deliver, listSeats, readStock } = await open(REFUSING_B)
  const { results } = await deliver(['a', 'b', 'c', 'd'].map((seat) => queue({ seat })))
  expect(results).toEqual(['written', 'SKERRY_ACTION_REFUSED'])
  expect(await listSeats()).toEqual(['a'])
  expect(await readStock()).toBe(999)
})

test('a call that has to run again stays ahead of the later ones, whose refusals are decided anew', async () => {
  const { node, run, queue, deliver, listSeats } = await open()
  await node.state.set('seats/b', {})
  // The first call frees the seat of the second, but only once it has seen a write that comes during its first run.
  const freeSeat = async (read: Reads) => {
    if (await read.get('notes/late')) return [{ op: 'delete', path: 'seats/b' }]
    void node.store.write([{ path: 'notes/late', decide: () => '1' }])
    return []
  }
  const book = run.getMockImplementation()!
  run.mockImplementation((read, booking, call) =>
    booking.seat === 'first' ? (freeSeat(read) as never) : book(read, booking, call),
  )
  const calls = ['first', 'b', 'c'].map((seat) => queue({ seat }))
  expect((await deliver(calls)).results).toEqual(['written', 'written', 'written'])
  expect(calls.map(({ decided }) => decided!.trail[0]!.number)).toEqual([1, 2, 3])
  expect(await listSeats()).toEqual(['b', 'c'])
})

test.for(['delete', 'patch'])(
  'a call takes a unique value that a %s before it frees',
  async (op) => {
    const { node, run, queue, deliver, listSeats } = await open({
      unique: { 'seats/*': ['guest'] },
    })
    await node.state.set('seats/a', { guest: 'ada' })
    const freed = { op, path: 'seats/a', ...(op === 'patch' && { data: { guest: 'bob' } }) }
    run.mockImplementation(
      (_, { seat }) =>
        [
          seat === 'a' ? freed : { op: 'set', path: `seats/${seat}`, data: { guest: 'ada' } },
        ] as never,
    )
    const { results } = await deliver(['a', 'b', 'c'].map((seat) => queue({ seat })))
    expect(results).toEqual(['written', 'written', 'SKERRY_ACTION_REFUSED'])
    expect(await listSeats()).toEqual(op === 'patch' ? ['a', 'b'] : ['b'])
  },
)
