import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { exchange } from '../../src/runtime/http.ts'
import { AlldataPeerServer } from '../../src/events/http/alldata.ts'
import { keyTimeMs } from '../../src/events/log/key.ts'
import { Handoff } from '../../src/events/repair/handoff.ts'
import { Hints } from '../../src/events/repair/hints.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { runningNode } from '../server/running.ts'

test.each([
  ['235959', 86_399_000],
  ['240000', undefined],
  ['006000', undefined],
  ['000060', undefined],
])('a key at %s of the first day has the time %s', (time, ms) => {
  expect(keyTimeMs(`19700101T${time}${'0'.repeat(12)}`)).toBe(ms)
})

test('an answer is read up to its limit', async () => {
  const node = await runningNode()
  await node.state.set('a', 'x'.repeat(1000))
  const asked = (maxBytes: number) =>
    exchange({ url: new URL('/a', node.url), method: 'GET', timeoutMs: 30_000, maxBytes })
  const { length } = (await asked(Infinity)).body
  expect((await asked(length)).status).toBe(200)
  await expect(asked(length - 1)).rejects.toMatchObject({ code: 'SKERRY_BODY_TOO_LARGE' })
})

test('an alldata server refuses what is too large, malformed, or heard by nobody', async () => {
  const body = '{"key":"k","event":1}'
  const server = new AlldataPeerServer({ hostname: '127.0.0.1', port: 0, bodyLimit: body.length })
  await new Promise<void>((resolve) => server.listen(resolve))
  onTestFinished(() => server.close())
  const statusOf = async (text: string) =>
    (await fetch(`http://127.0.0.1:${server.port}`, { method: 'POST', body: text })).status
  expect(
    await Promise.all([body, `${body} `, '{"key":"k"}', '{"key":1,"event":1}'].map(statusOf)),
  ).toEqual([500, 413, 400, 400])
  server.on('_put', (_key, _event, answer) => answer(null))
  expect(await statusOf(body)).toBe(201)
})

describe('hints', () => {
  test('are counted once, and as the disk has them after a failed write', async () => {
    const write = vi.fn(() => Promise.resolve())
    const hints = new Hints({ write } as never, new VirtualEnv(), 2)
    const add = (key: string) => hints.add('b', key, '1')
    await add('1')
    for (const change of [() => add('2'), () => hints.remove('b', ['1'])]) {
      write.mockRejectedValueOnce(new Error('full'))
      await expect(change()).rejects.toThrow('full')
      expect([hints.total, hints.has('b', '1')]).toEqual([1, true])
    }
    expect([await add('2'), await add('2'), await add('3')]).toEqual([true, true, false])
    await hints.removeBefore('2')
    expect([hints.total, hints.has('b', '2')]).toEqual([1, true])
    await hints.remove('b', ['2', '3'])
    expect([hints.total, hints.targets]).toEqual([0, []])
  })

  test('are delivered, expired, refused or kept, each by itself', async () => {
    const env = new VirtualEnv()
    const nowMs = Number(env.now() / 1_000_000n)
    const failures: Record<string, Error> = {
      differs: skerryError('EVENTS_CONFLICT', 'k'),
      silent: new Error('silent'),
    }
    const page = ['old', 'taken', 'differs', 'silent'].map((key) => ({
      key,
      sinceMs: nowMs - (key === 'old' ? 11 : 10),
    }))
    const calls = { delivered: vi.fn(), expired: vi.fn(), refused: vi.fn() }
    const hints = { page: () => page, remove: vi.fn() }
    const deliver = (_: string, { key }: { key: string }) =>
      key in failures ? Promise.reject(failures[key]!) : Promise.resolve()
    const handoff = new Handoff({
      ...calls,
      env,
      hints,
      deliver,
      hintWindowMs: 10,
      isClosed: () => false,
    } as never)
    expect(await Promise.all([handoff.run('b'), handoff.run('b')])).toEqual([1, 1])
    expect([hints.remove, ...Object.values(calls)].map(({ mock }) => mock.calls)).toEqual([
      [['b', ['taken']]],
      [['b', ['taken']]],
      [['b', page[0]]],
      [['b', page[2], 'holds another event']],
    ])
  })
})
