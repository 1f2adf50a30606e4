import { describe, expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import type { StoredEvent } from '../../src/events.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { Records } from '../../src/events/log/records.ts'
import { Site } from './site.ts'
import { trio } from './trio.ts'

const HOUR_MS = 3_600_000

function collector() {
  const handled: unknown[] = []
  return { handled, take: ({ event }: StoredEvent) => handled.push(event) }
}

describe('the position of a consumer', () => {
  test('is saved at its first start, so a later `from` skips nothing', async () => {
    const { coordinator, engine, start, logs, key, pass } = await trio()
    const { handled, take } = collector()
    coordinator.consume('c', take, { from: key(1) })
    await coordinator.close()
    expect(new Records(engine, 'consumers/').get('at/c')).toBe(key(1))
    for (const n of [0, 1, 2]) await logs.b.put(key(n), n)
    const restarted = await start()
    restarted.consume('c', take, { from: key(3) })
    await pass()
    expect(handled).toEqual([1, 2])
  })

  test('follows an earlier `from` until it has advanced, and repeats nothing', async () => {
    const { coordinator, logs, key, pass } = await trio()
    const { handled, take } = collector()
    const run = async (from?: string) => {
      const consumer = coordinator.consume('c', take, { from })
      await pass()
      await consumer.close()
      return handled.splice(0)
    }
    for (const n of [0, 1, 2]) await logs.b.put(key(n), n)
    expect(await run('2099-01-01')).toEqual([])
    expect(await run(key(2))).toEqual([2])
    expect(await run(key(1))).toEqual([1])
    await pass(3 * HOUR_MS, HOUR_MS / 2)
    expect(await run()).toEqual([])
    expect(await run('')).toEqual([])
  })

  test.each([
    ['its oldest handled key', (key: string) => ({ key: `done/c/${key}`, value: '' }), [2, 3]],
    [
      'its first `from`',
      (key: string) => ({ key: 'unread/c', value: `{"countedBelow":"${key}","counts":[]}` }),
      [1, 2, 3],
    ],
  ])('that 0.4.0 has not saved is %s', async (_, recordOf, expected) => {
    const { coordinator, engine, logs, key, pass } = await trio()
    const { handled, take } = collector()
    for (const n of [0, 1, 2, 3]) await logs.b.put(key(n), n)
    await new Records(engine, 'consumers/').write([recordOf(key(1))])
    coordinator.consume('c', take, { from: key(3) })
    await pass()
    expect(handled).toEqual(expected)
  })

  test('stays while the list of members may be outdated', async () => {
    const { coordinator, logs, key, pass } = await trio()
    const { handled, take } = collector()
    coordinator.dropPeer({ id: 'c' })
    coordinator.confirmPeersBy(() => false)
    await logs.c.put(key(0), 'on the new member')
    await logs.a.put(key(1), 'here')
    await pass(3 * HOUR_MS, HOUR_MS / 2)
    coordinator.consume('c', take)
    await pass()
    expect(handled).toEqual(['here'])
    coordinator.addPeer({ id: 'c' })
    await pass(1000)
    expect(handled).toEqual(['here', 'on the new member'])
  })

  test.each([
    ['the search for late events', true],
    ['the read of a late event', undefined],
  ])('stays if a node fails only during %s', async (_, digests) => {
    const { coordinator, transport, logs, key, pass } = await trio()
    const { handled, take } = collector()
    await logs.a.put(key(60_000), 'prompt')
    const first = coordinator.consume('c', take)
    await pass()
    await first.close()
    await logs.c.put(key(0), 'late')
    await pass(3 * HOUR_MS, HOUR_MS / 2)
    const answer = transport.range.getMockImplementation()!
    transport.range.mockImplementation((peer, range) => {
      const fails = peer.id === 'c' && range.digests === digests && range.from <= key(0)
      return fails ? Promise.reject(new Error('away')) : answer(peer, range)
    })
    coordinator.consume('c', take)
    await pass()
    expect(handled).toEqual(['prompt'])
    transport.range.mockImplementation(answer)
    await pass(60_000)
    expect(handled).toEqual(['prompt', 'late'])
  })
})

describe('a consumer of batches', () => {
  test('fills them across pages, commits once for each, and repeats one that fails', async () => {
    const { coordinator, engine, logs, key, pass } = await trio({ pageRows: 2 })
    for (let n = 0; n < 7; n++) await logs.b.put(key(n), n)
    const [calls, write] = [[] as string[], vi.spyOn(engine, 'write')]
    const handler = (events: StoredEvent[]) => {
      const taken = events.splice(0).map(({ event }) => event)
      if (calls.push(taken.join('')) === 2) throw new Error('try again')
    }
    const consumer = coordinator.consumeBatches('c', handler, { batchSize: 3 })
    await pass(5000, 500)
    expect(calls).toEqual(['012', '345', '345', '6'])
    const commits = write.mock.calls.filter((ops) => JSON.stringify(ops).includes('done/'))
    expect(commits).toHaveLength(3)

    await consumer.close()
    await logs.b.put(key(7), 7)
    const { handled, take } = collector()
    coordinator.consume('c', take)
    await pass()
    expect(handled).toEqual([7])
  })

  test('gets fewer events at a time if they are long', async () => {
    const { coordinator, logs, key, pass } = await trio()
    for (let n = 0; n < 5; n++) await logs.a.put(key(n), 'x'.repeat(1 << 20))
    const sizes: number[] = []
    coordinator.consumeBatches('c', ({ length }) => sizes.push(length))
    await pass()
    expect(sizes).toEqual([4, 1])
  })

  test.each([0, 1.5, 10_001, NaN])('refuses the size %d', async (batchSize) => {
    const { coordinator } = await trio()
    expect(() => coordinator.consumeBatches('c', vi.fn(), { batchSize })).toThrow('batchSize')
    expect(await coordinator.consumerNames()).toEqual([])
  })
})

describe('the cost of a consumer', () => {
  test('a poll fetches only new events, and also finds those of a restarted peer', async () => {
    const site = await Site.of({}, 'a1', 'a2')
    const [early, handler] = [site.nextKey(), vi.fn()]
    site.at('a1').consume('c', handler)
    await site.env.advance(0)
    for (let poll = 0; poll < 5; poll++) {
      await site.put('a2', 10)
      await site.env.advance(1000)
    }
    expect([handler.mock.calls.length, site.rows]).toEqual([50, 50])
    await site.at('a2').put(early, 1)
    await site.start('a2')
    await site.env.advance(1000)
    expect(handler).toHaveBeenCalledTimes(51)
  })

  test('a search for late events fetches only the hours that have changed', async () => {
    const site = await Site.of({}, 'a1', 'a2')
    const [late, handler] = [keyAt(wallMs(site.env) - 1), vi.fn()]
    await site.put('a2', 50)
    site.at('a1').consume('c', handler, { lateMs: 20_000 })
    await site.env.advance(60_000)
    site.rows = 0
    await site.env.advance(60_000)
    expect(site.rows).toBe(0)
    await site.at('a2').put(late, 1)
    await site.env.advance(60_000)
    expect(handler).toHaveBeenCalledTimes(51)
    expect(site.rows).toBeLessThan(5)
  })
})
