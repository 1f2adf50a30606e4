import { expect, test, vi } from 'vitest'
import type { ActionCall } from '../../src/core/action.ts'
import type { AnyAction } from '../../src/state/rules/actions.ts'
import { type ClientWrite, readDelivery } from '../../src/state/writes/client-write.ts'
import type { Writer } from '../../src/store/entry-store.ts'
import { RECORD } from '../../src/store/records.ts'
import { scene } from './scene.ts'

const DAY_MS = 86_400_000
const user = (name: string): Writer => ({ name, authenticated: true, may: () => false })
const anonymous: Writer = { name: 'anonymous', may: () => false }

async function open(run?: AnyAction['run']) {
  const seen: ActionCall[] = []
  const issue: AnyAction['run'] = (_read, _args, call: ActionCall) => ({
    writes: [{ op: 'set', path: `invoices/${call.id}`, data: seen.push(call) }],
    result: `code ${seen.length}`,
  })
  const actionFailed = vi.fn()
  const made = await scene({ actions: { 'issue/*': { run: run ?? issue } }, actionFailed })
  const { state, store } = made
  const nowMs = () => Number(store.time() / 1_000_000n)
  return {
    ...made,
    seen,
    actionFailed,
    nowMs,
    call: async (path: string, by?: Writer, idempotencyKey?: string) => {
      const request = { op: path.endsWith('*') ? 'push' : 'set', path, data: '{}', by } as const
      const { result } = await state.perform(request, { idempotencyKey })
      return (result as { returned?: string }).returned
    },
    /** Delivers a call whose path has this time, and resolves to its result. */
    deliver: async (atMs: number, by: Writer, client = 'c'.repeat(32)) => {
      const path = `_skerry/call/issue/${(BigInt(atMs) * 1_000_000n).toString(16)}abcdef`
      const json = `[{"kind":"set","path":"${path}","data":{},"stamp":${store.nextStamp()}}]`
      const [write] = readDelivery(json, by) as [ClientWrite]
      await state.deliver(client, [write])
      return write.returned
    },
  }
}

test('a repeat gets the first result, and only if it comes from the same caller', async () => {
  const { call, deliver, nowMs, state } = await open()
  expect(await call('issue/1', user('ada'))).toBe('"code 1"')
  expect(await call('issue/1', user('ada'))).toBe('"code 1"')
  await expect(call('issue/1', user('bob'))).rejects.toThrow('has run before')
  const atMs = nowMs()
  expect(await deliver(atMs, user('ada'))).toBe('"code 2"')
  expect(await deliver(atMs, user('bob'), 'd'.repeat(32))).toBeUndefined()
  expect(JSON.stringify((await state.list('issue/*')).map(({ data }) => data))).not.toMatch('code')
})

test('callers without a token get a result again only by their key or their device', async () => {
  const { call, deliver, nowMs } = await open()
  expect(await call('issue/1', anonymous)).toBe('"code 1"')
  expect(await call('issue/1', anonymous)).toBeUndefined()
  expect(await call('issue/*', anonymous, 'secret')).toBe('"code 2"')
  expect(await call('issue/*', anonymous, 'secret')).toBe('"code 2"')
  const atMs = nowMs()
  expect(await deliver(atMs, anonymous)).toBe('"code 3"')
  expect(await deliver(atMs, anonymous)).toBe('"code 3"')
  expect(await deliver(atMs, anonymous, 'd'.repeat(32))).toBeUndefined()
})

test('a result lasts 30 days, and a later call removes it', async () => {
  const { call, pass, store } = await open()
  await call('issue/1', user('ada'))
  await pass(29 * DAY_MS)
  expect(await call('issue/1', user('ada'))).toBe('"code 1"')
  await pass(DAY_MS)
  expect(await call('issue/1', user('ada'))).toBeUndefined()
  await call('issue/2', user('ada'))
  await expect.poll(() => store.notes(RECORD.callResult)).toHaveLength(1)
})

test('calledAt is the time in the path of a device, unless that is over a minute ahead', async () => {
  const { deliver, seen, nowMs } = await open()
  const now = nowMs()
  for (const atMs of [now - DAY_MS, now + 60_000, now + 60_001]) await deliver(atMs, user('ada'))
  expect(seen.map(({ calledAt }) => calledAt - now)).toEqual([-DAY_MS, 60_000, 0])
  expect(seen.map((call) => call.now)).toEqual([now, now, now])
  expect(new Set(seen.map(({ id }) => id)).size).toBe(3)
})

test('a call that is sent again after its entry has gone replaces nothing under its id', async () => {
  const first = await open()
  await first.call('issue/1', user('ada'))
  const path = `invoices/${first.seen[0]!.id}`
  const { call, state } = await open()
  await state.set(path, '"paid"')
  await expect(call('issue/1', user('ada'))).rejects.toThrow('has failed')
  expect((await state.get(path))!.data).toBe('"paid"')
})

test.for([
  [{ writes: [], result: 'x'.repeat(999) }, 'over 1000 characters'],
  [{ writes: [], result: 1n }, 'BigInt'],
  [{ writes: [], result: Promise.resolve(1) }, 'Promise'],
  [{ writes: [], results: 1 }, 'no list'],
  [{ result: 1 }, 'no list'],
] as const)('a mistaken result fails the call, and the log says why (%#)', async ([given, why]) => {
  const { call, actionFailed, state } = await open(() => given as never)
  await expect(call('issue/1')).rejects.toThrow('has failed')
  expect(String((actionFailed.mock.calls[0]![0] as { error: Error }).error)).toContain(why)
  expect(await state.keys()).toEqual([])
})
