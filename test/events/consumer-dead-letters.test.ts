import { expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import type { ConsumedEvent, ConsumeOptions } from '../../src/events.ts'
import { diagnoseEvents } from '../../src/events/server/findings.ts'
import { group } from './group.ts'
import { Site } from './site.ts'

test('a failed batch is halved down to its poison event, which waits while `deadLetter` throws', async () => {
  const site = await Site.of({}, 'a1')
  const keys = await site.put('a1', 9)
  const [poison, error, handled] = [keys[5]!, new Error('no reading'), [] as string[]]
  let attempts = 0
  const handler = (events: ConsumedEvent[]) => {
    const batch = events.map(({ key }) => key)
    if (!batch.includes(poison)) return handled.push(...batch)
    if (batch.length === 1) attempts++
    throw error
  }
  const deadLetter = vi.fn().mockRejectedValueOnce(new Error('the database is down'))
  const consumer = site.at('a1').consumeBatches('totals', handler, { deadLetter, maxAttempts: 3 })
  await site.env.advance(10_000)
  expect(consumer.status()).toEqual({
    name: 'totals',
    lagMs: 0,
    deadLetters: 1,
    lastDeadLetter: { key: poison, atMs: expect.any(Number) as number },
  })
  await site.env.pass(consumer.close())
  site.at('a1').consumeBatches('totals', handler, { deadLetter })
  await site.env.advance(10_000)
  const call = [{ key: poison, event: { key: poison } }, error]
  expect([attempts, deadLetter.mock.calls]).toEqual([4, [call, call]])
  expect(handled).toEqual(keys.filter((key) => key !== poison))
})

test.each(['no reading', undefined])(
  'a thrown %o makes a dead letter, which is a finding for a day, also after a restart',
  async (thrown) => {
    const site = await Site.of({}, 'a1')
    const [key] = await site.put('a1', 1)
    const deadLetter = vi.fn()
    const findingsAfterStart = async (laterMs = 0) => {
      const node = await site.start('a1')
      node.consume('totals', vi.fn().mockRejectedValue(thrown), { deadLetter, maxAttempts: 1 })
      await site.env.advance(100)
      return diagnoseEvents('a1', node.status(), wallMs(site.env) + laterMs).findings
    }
    const finding = { kind: 'dead-letters', urgency: 'later', command: `skerry events get ${key}` }
    expect(await findingsAfterStart()).toMatchObject([finding])
    expect(await findingsAfterStart(86_000_000)).toMatchObject([finding])
    expect(await findingsAfterStart(86_400_000)).toEqual([])
    expect(deadLetter.mock.calls).toEqual([[{ key, event: { key } }, thrown]])
  },
)

test('a dead letter stays a finding once its consumer has stopped, until that is forgotten', async () => {
  const site = await Site.of({}, 'a1')
  await site.put('a1', 1)
  const kinds = async () => {
    await site.env.advance(100)
    const { findings = [] } = diagnoseEvents('a1', site.at('a1').status(), wallMs(site.env))
    return findings.map(({ kind }) => kind)
  }
  const failing = () => Promise.reject(new Error('no reading'))
  const consumer = site.at('a1').consume('nightly', failing, { deadLetter() {}, maxAttempts: 1 })
  expect(await kinds()).toEqual(['dead-letters'])
  await site.env.pass(consumer.close())
  expect(await kinds()).toEqual(['dead-letters'])
  await site.start('a1')
  expect(await kinds()).toEqual(['dead-letters'])
  await site.at('a1').forgetConsumer('nightly')
  expect(await kinds()).toEqual([])
})

test('neither a stop nor a failed save makes a dead letter', async () => {
  const site = await Site.of({}, 'a1')
  await site.put('a1', 2)
  const deadLetter = vi.fn()
  const write = vi.spyOn(site.disks.get('a1')!.hints, 'write')
  const handler = vi
    .fn((_event: ConsumedEvent): void => {
      void consumer.close()
      throw new Error('the pool is closed')
    })
    .mockImplementationOnce(() => void write.mockRejectedValueOnce(new Error('full')))
  const consumer = site.at('a1').consume('totals', handler, { deadLetter, maxAttempts: 1 })
  await site.env.pass(consumer.ended)
  expect(new Set(handler.mock.calls.map(([{ key }]) => key)).size).toBe(2)
  expect(deadLetter).not.toHaveBeenCalled()
})

test('an event that fails after its member has lost it goes to the next owner, and is no dead letter', async () => {
  const { site, env, cluster, work, consume, handled } = await group()
  await work('a1')
  const keys = await site.put('a1', 1)
  const [worker, deadLetter] = [cluster.worker('a1'), vi.fn()]
  const handler = vi.fn(async () => {
    await new Promise((resolve) => worker.once('revoked', resolve))
    throw new Error('the epoch is outdated')
  })
  site.at('a1').consume('totals', handler, { worker, by: 'key', deadLetter, maxAttempts: 1 })
  await env.advance(1000)
  await env.pass(worker.stop())
  await env.pass(cluster.leave('a1'))
  await work('a2')
  consume('a2')
  await env.advance(2000)
  expect(handler).toHaveBeenCalledOnce()
  expect([deadLetter.mock.calls, handled]).toEqual([[], keys])
})

test.each([
  [{ worker: 'a1' }, 'cluster.worker(id)'],
  [{ deadLetter: 'dead/*' }, 'give a function'],
  [{ worker: null, deadLetter: null }, 'is no worker'],
])('the options %o are refused', async (options, why) => {
  const site = await Site.of({}, 'a1')
  const given = options as unknown as ConsumeOptions
  expect(() => site.at('a1').consumeBatches('totals', vi.fn(), given)).toThrow(why)
})

test('`maxAttempts: 0` is refused', async () => {
  const options = { deadLetter() {}, maxAttempts: 0 }
  const node = (await Site.of({}, 'a1')).at('a1')
  expect(() => node.consume('totals', vi.fn(), options)).toThrow('from 1 on')
  expect(await node.consumerNames()).toEqual([])
})
