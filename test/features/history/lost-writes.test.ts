import { expect, test } from 'vitest'
import type { ClientWrite } from '../../../src/state/writes/client-write.ts'
import { runningNode } from '../../server/running.ts'

const PATH = 'stops/1'
const OPEN = { status: 'open', parcels: 2 }

/** A stop, and a driver whose writes are timestamped when they are made and delivered later. */
async function depot() {
  const { state, store } = await runningNode({ history: { 'stops/*': 10 } })
  await state.set(PATH, OPEN)
  const made = (kind: ClientWrite['kind'], data: object): ClientWrite => ({
    kind,
    path: PATH,
    data: JSON.stringify(data),
    stamp: store.nextStamp(),
  })
  const deliver = (writes: ClientWrite[], client = 'c') =>
    state.text.deliver(client.repeat(32), writes)
  const lost = async () =>
    (await state.history(PATH)).versions
      .filter(({ kind }) => kind === 'overruled')
      .map(({ data }) => data)
  return { state, made, deliver, lost }
}

test('patches and additions that lose to a delete are kept, on top of the deleted value', async () => {
  const { state, made, deliver, lost } = await depot()
  const writes = [
    made('patch', { status: 'done' }),
    made('patch', { signedBy: 'the porter' }),
    made('add', { parcels: -2 }),
  ]
  await state.delete(PATH)
  for (let times = 0; times < 2; times++)
    expect(await deliver(writes)).toEqual(writes.map(() => 'overruled'))
  const signed = { ...OPEN, status: 'done', signedBy: 'the porter' }
  expect(await lost()).toEqual([{ ...signed, parcels: 0 }, signed, { ...OPEN, status: 'done' }])
  expect(await state.get(PATH)).toBeNull()
})

test('a patch that is made after the delete is kept once, however often it is retried', async () => {
  const { state, made, deliver, lost } = await depot()
  await state.delete(PATH)
  const write = made('patch', { status: 'done' })
  for (const client of ['c', 'd'])
    expect(await deliver([write], client)).toMatchObject([{ code: 'SKERRY_NOT_FOUND' }])
  expect(await lost()).toEqual([{ ...OPEN, status: 'done' }])
})

test.each(['patch', 'set'] as const)('a %s that loses in part is kept whole', async (kind) => {
  const { state, made, deliver, lost } = await depot()
  const done = { ...OPEN, status: 'done', signedBy: 'the porter' }
  const write = made(kind, done)
  await state.patch(PATH, { status: 'cancelled' })
  expect(await deliver([write])).toEqual(['partly'])
  expect([await lost(), (await state.get(PATH))?.data]).toEqual([
    [done],
    { ...done, status: 'cancelled' },
  ])
})
