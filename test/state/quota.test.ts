import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { utf8Length } from '../../src/core/text.ts'
import type { ClientWrite } from '../../src/state/writes/client-write.ts'
import { Quota, QuotaError, type QuotaOptions } from '../../src/state/quota.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { ManualEnv } from './manual-env.ts'
import { outcomeOf, scene } from './scene.ts'

const DAY_MS = 86_400_000
const CLIENT = 'c'.repeat(32)

const userOf = (name: string) => ({ name, authenticated: true, may: () => true })
const by = userOf('ada')

function refuse(): never {
  throw new Error('not this one')
}

async function limited(options: QuotaOptions) {
  const env = new VirtualEnv()
  const quota = new Quota(options, env, () => false)
  const made = await scene({ env, quota, filters: { 'locked/*': { write: refuse } } })
  let stamp = made.store.time()
  const write = (kind: ClientWrite['kind'], path: string): ClientWrite => {
    return { kind, path, data: kind === 'delete' ? '' : '1', stamp: ++stamp, by }
  }
  return { ...made, quota, write }
}

test('a quota admits what a plain token bucket admits', async () => {
  const step = fc.record({ afterMs: fc.nat(30_000), writes: fc.integer({ min: 1, max: 200 }) })
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const env = new ManualEnv()
      const quota = new Quota({ writesPerMinute: 60 }, env, () => false)
      // In thousandths of a write, of which one comes back each millisecond.
      let left = 60_000
      for (const { afterMs, writes } of steps) {
        env.advance(afterMs)
        left = Math.min(60_000, left + afterMs)
        const allowance = quota.allowanceOf(by)!
        if (left > 0) {
          allowance.admit({ writes })
          allowance.charge({ writes })
          left -= 1000 * writes
        } else {
          const retryAfterSeconds = Math.max(1, Math.ceil(-left / 1000))
          expect(() => allowance.admit({ writes })).toThrow(
            expect.objectContaining({ retryAfterSeconds }),
          )
        }
      }
    }),
  )
})

test('a user is remembered for a day, and for as long as a debt lasts', () => {
  const env = new ManualEnv()
  const quota = new Quota({ bytesPerDay: 1000 }, env, () => false)
  const spend = (user: string, bytes: number) => quota.allowanceOf(userOf(user))!.charge({ bytes })
  spend('light', 10)
  spend('heavy', 2500)
  expect(quota.heaviest(1)).toMatchObject([{ user: 'heavy', bytes: 2500 }])
  env.advance(DAY_MS)
  expect([quota.useOf('light'), quota.useOf('heavy')?.bytes]).toEqual([undefined, 0])
  expect(() => quota.allowanceOf(userOf('heavy'))!.admit({ bytes: 1 })).toThrow(QuotaError)
  expect(quota.limited).toMatchObject([{ user: 'heavy', limited: 'bytesPerDay' }])
  env.advance(2 * DAY_MS)
  expect([quota.limited, quota.useOf('heavy')]).toEqual([[], undefined])
})

test('a text counts with its bytes in UTF-8', async () => {
  await fc.assert(
    fc.property(
      fc.string({ unit: 'binary' }),
      (text) => utf8Length(text) === Buffer.byteLength(text),
    ),
  )
})

test('writes that are refused, overruled or known cost nothing', async () => {
  const { state, quota, write } = await limited({})
  const overruled = { ...write('set', 'a/old'), stamp: 1n }
  await state.set('a/old', '2')
  const writes = [overruled, write('set', 'locked/1'), write('set', 'a/é')]
  expect(await state.deliver(CLIENT, writes)).toMatchObject([
    'overruled',
    { status: 400 },
    'written',
  ])
  expect(await state.deliver(CLIENT, writes.slice(2))).toEqual(['known'])
  await expect(state.perform({ op: 'set', path: 'locked/1', data: '1', by })).rejects.toThrow(
    'not this one',
  )
  expect(quota.useOf('ada')).toMatchObject({ writes: 1, bytes: 1005 })
  for (let tries = 0; tries < 2; tries++)
    await state.perform({ op: 'push', path: 'a/*', data: '1', by }, { idempotencyKey: 'once' })
  expect(quota.useOf('ada')).toMatchObject({ writes: 2 })
})

test('concurrent requests share one quota, and recovered copies need none', async () => {
  const { state, write } = await limited({ writesPerMinute: 3 })
  const set = (n: number) =>
    outcomeOf(() => state.perform({ op: 'set', path: `a/${n}`, data: '1', by }))
  expect(await Promise.all([1, 2, 3, 4].map(set))).toEqual(['ok', 'ok', 'ok', 'QUOTA_EXCEEDED'])
  const copy = { ...write('set', 'a/lost'), recovered: { created: 1n, over: undefined } }
  expect(await state.deliver(CLIENT, [copy])).toEqual(['written'])
})

test("deletes of entries are free, but those of missing ones can't fill the disk with tombstones", async () => {
  const { state, store, fill, write, pass } = await limited({ bytesPerDay: 1_000_000 })
  const deleteHundred = (folder: string, round: number) =>
    state.deliver(
      CLIENT,
      Array.from({ length: 100 }, (_, n) => write('delete', `${folder}/${100 * round + n}`)),
    )
  await fill(1100)
  for (let round = 0; round < 11; round++) await deleteHundred('a', round)
  const { seq } = store
  await state.perform({ op: 'delete', path: 'never/direct', by })
  expect(store.seq).toBe(seq)
  for (let round = 0; round < 10; round++) await deleteHundred('never', round)
  await expect(deleteHundred('never', 10)).rejects.toThrow('1000 writes without an effect a day')
  await pass(DAY_MS / 10)
  await deleteHundred('never', 10)
})

test.each([
  ['overruled writes under new ids', 'deliver'],
  ['deletes under new idempotency keys', 'delete'],
])("%s can't leave records without end", async (_, way) => {
  const { state, quota, write } = await limited({ bytesPerDay: 1 })
  await state.set('a/new', '2')
  quota.allowanceOf(by)!.charge({ records: 998 })
  const leave = (n: number) =>
    outcomeOf(() =>
      way === 'deliver'
        ? state.deliver(`${n}`.repeat(32), [{ ...write('set', 'a/new'), stamp: 1n }])
        : state.perform({ op: 'delete', path: 'a/none', by }, { idempotencyKey: `${n}` }),
    )
  expect([await leave(1), await leave(2), await leave(3)]).toEqual(['ok', 'ok', 'QUOTA_EXCEEDED'])
})

test('a JSON Patch costs what it adds to its entry, also beside concurrent ones and in a batch', async () => {
  const { state, store, quota, pass } = await limited({ bytesPerDay: 20_000 })
  await state.set('a/1', JSON.stringify({ text: 'x'.repeat(50_000) }))
  const copy = (name: string) => {
    const data = JSON.stringify([{ op: 'copy', from: '/text', path: `/${name}` }])
    return { op: 'patch', path: 'a/1', data, form: 'json-patch', by } as const
  }
  const outcomes = ['b', 'c', 'd'].map((name) => outcomeOf(() => state.perform(copy(name))))
  expect(await Promise.all(outcomes)).toEqual(['ok', 'QUOTA_EXCEEDED', 'QUOTA_EXCEEDED'])
  expect(quota.useOf('ada')).toMatchObject({ writes: 1, bytes: 51_010 })
  expect((await store.read('a/1'))!.data!.length).toBeLessThan(101_000)

  await pass(3 * DAY_MS)
  const batches = ['ef', 'gh'].map((names) => state.performAll([...names].map(copy)))
  expect(await Promise.allSettled(batches)).toMatchObject([
    { status: 'fulfilled' },
    { reason: expect.any(QuotaError) as unknown },
  ])
})
