import { describe, expect, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { Records } from '../../src/events/log/records.ts'
import { Tail } from '../../src/events/reading/tail.ts'
import { all, trio } from './trio.ts'

const HOUR_MS = 3_600_000

describe('a consumer', () => {
  test('gets new events each second, however old their keys are', async () => {
    const { coordinator, logs, key, pass } = await trio()
    const handled: unknown[] = []
    coordinator.consume('c', ({ event }) => handled.push(event))
    await pass(20_000, 1000)
    await logs.b.put(key(10_000), 'a little late')
    await logs.b.put(key(9999), 'late')
    await pass(999)
    expect(handled).toEqual([])
    await pass(1)
    expect(handled).toEqual(['late', 'a little late'])
  })

  test('gets nothing from before its first key, even if that lies ahead', async () => {
    const { coordinator, logs, key, pass } = await trio()
    const handled: unknown[] = []
    for (const n of [0, 1]) await logs.a.put(key(n), n)
    coordinator.consume('c', ({ event }) => handled.push(event), { from: key(1), lateMs: 2000 })
    await pass(5000, 1000)
    expect(handled).toEqual([1])
  })

  test('resumes at its saved position, and remembers only the events after it', async () => {
    const { coordinator, engine, logs, key, pass } = await trio()
    const handled: unknown[] = []
    await logs.a.put(key(), 'old')
    await pass(3 * HOUR_MS, HOUR_MS / 2)
    await logs.a.put(key(3 * HOUR_MS), 'new')
    for (const from of [undefined, '']) {
      const consumer = coordinator.consume('c', ({ event }) => handled.push(event), { from })
      await pass()
      await consumer.close()
    }
    expect(handled).toEqual(['old', 'new'])
    const saved = await new Records(engine, 'consumers/').range({ from: '', below: '~', limit: 9 })
    expect(saved.map(([name]) => name)).toEqual(['at/c', `done/c/${key(3 * HOUR_MS)}`, 'unread/c'])
  })

  test('that stops within old events gets the rest at its next start', async () => {
    const { coordinator, logs, key, pass } = await trio()
    for (const n of [0, 1]) await logs.a.put(key(n), n)
    await pass(3 * HOUR_MS, HOUR_MS / 2)
    const first = coordinator.consume('c', () => void first.close())
    await first.ended
    await pass()
    const handler = vi.fn()
    coordinator.consume('c', handler)
    await pass()
    expect(handler.mock.calls).toEqual([[{ key: key(1), event: 1 }]])
  })

  test('retries a failing event ever more slowly, until it is closed', async () => {
    const { coordinator, logs, key, pass } = await trio()
    await logs.a.put(key(), 1)
    const handler = vi.fn(() => Promise.reject(new Error('closed today')))
    const consumer = coordinator.consume('c', handler)
    await pass(30_000, 100)
    await consumer.close()
    const tries = handler.mock.calls.length
    expect(tries).toBeGreaterThan(3)
    expect(tries).toBeLessThan(30)
    expect(coordinator.status().errors).toBe(tries)
  })

  test('reports a scan that fails, and goes on', async () => {
    const { coordinator, logs, away, key, pass } = await trio()
    const [errors, handler] = [vi.fn(), vi.fn()]
    coordinator.on('error', errors)
    await logs.a.put(key(), 1)
    away.add('b').add('c')
    coordinator.consume('c', handler)
    await pass()
    away.clear()
    await pass(1000)
    expect(errors.mock.calls).toMatchObject([[{ code: 'SKERRY_EVENTS_INCOMPLETE' }]])
    expect(handler).toHaveBeenCalledOnce()
  })
})

describe('a tail', () => {
  test('polls each second for events that are up to 10 s late', async () => {
    const { coordinator, env, logs, key, pass } = await trio()
    const tail = new Tail(coordinator, { env })
    const batches = all(tail.batches())
    await pass(20_000, 1000)
    for (const ms of [9999, 10_000]) await logs.b.put(key(ms), ms)
    await pass(1000)
    await logs.b.put(key(21_000), 'after the last poll')
    await pass(999)
    tail.close()
    expect(await batches).toEqual([[{ key: key(10_000), text: '10000' }]])
  })

  test('does not read old events again after a failure, and stops between two batches', async () => {
    const { env, key, pass } = await trio()
    const asked: unknown[] = []
    async function* scanTexts({ from }: { from?: string | undefined }) {
      const n = asked.push(from)
      yield [{ key: key(n - HOUR_MS), text: '1' }]
      if (n === 1) throw new Error('away')
      yield [{ key: key(), text: '1' }]
    }
    const tail = new Tail({ scanTexts }, { env, from: '' })
    const batches = tail.batches()
    await batches.next()
    await Promise.all([batches.next(), pass(1000)])
    tail.close()
    expect(await batches.next()).toMatchObject({ done: true })
    expect(asked).toEqual(['', `${key(1 - HOUR_MS)}\0`])
  })

  test('gives up its look back, and repeats nothing, beyond 200,000 recent events', async () => {
    const { env, key, pass } = await trio()
    const first = key()
    const events = Array.from({ length: 200_001 }, (_, n) => ({ key: first + (1e6 + n), text: '' }))
    const asked: string[] = []
    async function* scanTexts({ from = '' }: { from?: string | undefined }) {
      if (asked.push(from) === 1) yield events
    }
    const tail = new Tail({ scanTexts }, { env })
    const batches = all(tail.batches())
    await pass(1000)
    tail.close()
    await batches
    expect(asked).toEqual([first, `${events.at(-1)!.key}\0`])
  })
})

describe('a read', () => {
  test('of an event with all its replicas asks no further node', async () => {
    const { coordinator, transport, key } = await trio({ replicationFactor: 2 })
    await coordinator.put(key(), 1, 'ALL')
    await coordinator.get(key()).then(() => coordinator.settled())
    expect([transport.get, transport.put].map(({ mock }) => mock.calls.length)).toEqual([1, 1])
  })

  test('is answered by the first copy, and copies nothing to a peer that is silent', async () => {
    const { coordinator, transport, logs, key, pass } = await trio()
    await logs.c.put(key(), 1)
    transport.get.mockImplementationOnce(() => new Promise(vi.fn()))
    expect(await coordinator.getText(key())).toBe('1')
    await pass(1000)
    expect([await logs.a.get(key()), await logs.b.get(key())]).toEqual([1, undefined])
    expect(coordinator.status().underReplicated).toBe(0)
  })

  test('lists the peers that refused a copy, unless the event has expired there', async () => {
    const { coordinator, transport, logs, key } = await trio()
    await logs.a.put(key(), 1)
    transport.put.mockImplementation(({ id }) =>
      Promise.reject(id === 'b' ? skerryError('EVENTS_EXPIRED', key()) : new Error('full')),
    )
    await coordinator.get(key()).then(() => coordinator.settled())
    expect(await all(coordinator.underReplicated())).toMatchObject([
      { holders: ['a'], reason: 'no copy could be made on c' },
    ])
  })

  test('reports replicas that differ, and a scan gives the same one on each node', async () => {
    const { coordinator, logs, key } = await trio()
    const conflict = vi.fn()
    coordinator.on('conflict', conflict)
    await Promise.all([logs.a.put(key(), 2), logs.c.put(key(), 1)])
    await coordinator.get(key()).then(() => coordinator.settled())
    expect(await all(coordinator.scan())).toEqual([{ key: key(), event: 1 }])
    expect(conflict.mock.calls).toEqual(Array(2).fill([key(), ['a', 'c']]))
    expect(await logs.b.get(key())).toBeUndefined()
  })

  test('names the peers that are down or fail, and does not ask those that are down', async () => {
    const { coordinator, transport, away, key } = await trio()
    coordinator.setAvailable('b', false)
    away.add('c')
    await expect(coordinator.get(key())).rejects.toThrow(': c, b;')
    await expect(all(coordinator.scan())).rejects.toMatchObject({
      message: expect.stringContaining(': b, c;') as '',
      cause: new Error('away'),
    })
    const asked = [...transport.get.mock.calls, ...transport.range.mock.calls]
    expect(asked.map(([{ id }]) => id)).toEqual(['c', 'c', 'c'])
  })

  test('passes its range and subject to the peers, and accepts no page beyond the range', async () => {
    const { coordinator, transport, env, key } = await trio({ subject: 's' })
    const { timers } = env
    transport.range.mockResolvedValue({ rows: [[key(1), '{"s":"x"}']], more: false })
    const scan = coordinator.scan({ from: key(), to: key(1), subject: 'x' })
    await expect(all(scan)).rejects.toMatchObject({ code: 'SKERRY_EVENTS_INCOMPLETE' })
    const range = { from: key(), below: key(1), limit: 500, subject: 'x', most: 1 << 20 }
    expect(transport.range.mock.calls[0]).toEqual([{ id: 'b' }, range])
    expect(env.timers).toBe(timers)
  })

  test('skips whole pages of events that a peer has dropped', async () => {
    const { coordinator, logs, key } = await trio({ pageRows: 2 })
    for (let n = 0; n < 7; n++) await logs.a.put(key(n), n)
    await logs.c.dropBefore(key(5))
    expect((await all(coordinator.scan())).map(({ event }) => event)).toEqual([5, 6])
  })
})
