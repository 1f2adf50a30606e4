import { describe, expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { skerryError } from '../../src/core/errors.ts'
import { Coordinator } from '../../src/events/coordinator.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { all, plain, trio } from './trio.ts'

const HOUR_MS = 3_600_000
const NOTHING = { events: 0, copied: 0, missing: 0, unconfirmed: 0, conflicts: 0, unreachable: [] }

describe('the list of under-replicated events', () => {
  test('announces an event once and keeps its time, however many sweeps fail to copy it', async () => {
    const { coordinator, transport, env, logs, key, pass } = await trio()
    const listed = vi.fn()
    coordinator.on('underReplicated', listed)
    await logs.a.put(key(), 1)
    await logs.b.put(key(), 1)
    transport.put.mockRejectedValue(new Error('full'))
    const sinceMs = wallMs(env)
    expect(await coordinator.repair()).toEqual({ ...NOTHING, events: 1, missing: 1 })
    await pass(30_000, 10_000)
    expect(coordinator.status().repair).toEqual({ sweeps: 3, copied: 0 })
    const event = { key: key(), holders: ['a', 'b'], missing: 1, reason: 'c: full', sinceMs }
    expect(listed.mock.calls).toEqual([[event]])
    expect(await all(coordinator.underReplicated())).toEqual([event])
  })

  test('names only the nodes on which the last sweep found the event, and why others lack it', async () => {
    const { coordinator, away, key } = await trio({ replicationFactor: 4 })
    const listed = async () => {
      await coordinator.repair()
      return all(coordinator.underReplicated())
    }
    await coordinator.put(key(), 1, 'ONE').then(() => coordinator.settled())
    expect(await listed()).toMatchObject([{ holders: ['a', 'b', 'c'], reason: 'too few nodes' }])
    away.add('c')
    expect(await listed()).toMatchObject([
      { holders: ['a', 'b'], missing: 2, reason: 'no answer from c' },
    ])
  })

  test('loses an event for good that got its replicas in another way', async () => {
    const { coordinator, start, logs, away, key } = await trio({ maxHints: 0 })
    away.add('c')
    await coordinator.put(key(), 1).then(() => coordinator.settled())
    await logs.c.put(key(), 1)
    away.clear()
    expect(await coordinator.repair()).toEqual({ ...NOTHING, events: 1 })
    await coordinator.close()
    away.add('c')
    expect((await start()).status().underReplicated).toBe(0)
  })

  test('keeps its reason while a replica arrives and another is still missing', async () => {
    const { coordinator, failing } = await plain({ replicationFactor: 3 }, 'b', 'c')
    failing.add('b').add('c')
    await coordinator.put('k', 1, 'ONE').then(() => coordinator.settled())
    coordinator.setAvailable('c', false)
    failing.clear()
    coordinator.addPeer({ id: 'b' })
    await coordinator.settled()
    expect(await all(coordinator.underReplicated())).toMatchObject([
      { holders: ['a', 'b'], missing: 1, reason: 'b failed, c failed', text: '1' },
    ])
  })

  test('on a plain storage is worked off page by page, by the next peer if one refuses', async () => {
    const { coordinator, failing, sent } = await plain({ replicationFactor: 2 })
    for (let n = 0; n < 101; n++) await coordinator.put(`k${n}`, n, 'ONE')
    failing.add('b')
    coordinator.addPeer({ id: 'b' })
    await coordinator.settled()
    const listed = await all(coordinator.underReplicated())
    expect(listed.map(({ reason }) => reason)).toEqual(Array(101).fill('b: full'))
    coordinator.addPeer({ id: 'c' })
    await coordinator.settled()
    expect(sent.filter((id) => id === 'c')).toHaveLength(101)
    expect(coordinator.status().underReplicated).toBe(0)
  })
})

describe('hints', () => {
  test('count once if their delivery outlasts a retry', async () => {
    const { coordinator, key, pass } = await trio({ hintsPerSecond: 32, retryIntervalMs: 1000 })
    coordinator.setAvailable('c', false)
    for (let n = 0; n < 65; n++) await coordinator.put(key(n), n)
    await coordinator.settled()
    coordinator.setAvailable('c', true)
    await pass(3000, 500)
    expect(coordinator.status()).toMatchObject({ hints: 0, handedOff: 65 })
  })

  test('of long events are all delivered, in short pages', async () => {
    const { coordinator, key, pass } = await trio()
    coordinator.setAvailable('c', false)
    for (let n = 0; n < 5; n++) await coordinator.put(key(n), 'x'.repeat(600_000))
    await coordinator.settled()
    coordinator.setAvailable('c', true)
    await pass()
    expect(coordinator.status()).toMatchObject({ hints: 3 })
    await pass(1000, 100)
    expect(coordinator.status()).toMatchObject({ hints: 0, handedOff: 5, repair: { copied: 0 } })
  })

  test('are delivered no further once the coordinator closes', async () => {
    const { coordinator, key, pass } = await trio({ hintsPerSecond: 64 })
    coordinator.setAvailable('c', false)
    for (let n = 0; n < 65; n++) await coordinator.put(key(n), n)
    await coordinator.settled()
    coordinator.setAvailable('c', true)
    await pass()
    await Promise.all([coordinator.close(), pass(1000)])
    expect(coordinator.status()).toMatchObject({ hints: 1, handedOff: 64, repair: { copied: 0 } })
  })

  test('reach the own storage too, once it takes writes again', async () => {
    const { coordinator, failing, sent, pass } = await plain({ replicationFactor: 3 }, 'b', 'c')
    failing.add('a')
    expect(await coordinator.put('k', 1)).toMatchObject({ replicas: ['b', 'c'], hinted: ['a'] })
    failing.clear()
    await pass(10_000)
    expect(sent).toEqual(['a', 'b', 'c', 'a'])
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0, handedOff: 1 })
  })

  test('of an absent peer last for three hours, each by its own age', async () => {
    const { coordinator, env, pass } = await plain({ replicationFactor: 2 }, 'b')
    coordinator.setAvailable('b', false)
    for (let n = 0; n < 501; n++) await coordinator.put(`old${n}`, n, 'ONE')
    await coordinator.settled()
    env.stepClock(HOUR_MS)
    await coordinator.put('new', 1, 'ONE')
    env.stepClock(2 * HOUR_MS - 10_000)
    await pass(10_000)
    expect(coordinator.status().hints).toBe(502)
    await pass(20_000)
    expect(coordinator.status().hints).toBe(1)
  })

  test('for a dropped peer leave their event listed, with that reason', async () => {
    const { coordinator, failing } = await plain({ replicationFactor: 2 }, 'b')
    failing.add('b')
    await coordinator.put('k', 1, 'ONE').then(() => coordinator.settled())
    coordinator.dropPeer({ id: 'b' })
    await coordinator.settled()
    expect(await all(coordinator.underReplicated())).toMatchObject([{ reason: 'b was dropped' }])
  })

  test('are not kept for a peer that was dropped before it failed', async () => {
    const { coordinator, silent, answers } = await plain({ replicationFactor: 2 }, 'b')
    silent.add('b')
    await coordinator.put('k', 1, 'ONE')
    coordinator.dropPeer({ id: 'b' })
    await coordinator.ready()
    answers[0]!(new Error('full'))
    await coordinator.settled()
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 1 })
  })

  test('that get no answer wait for the next retry', async () => {
    const { coordinator, silent, sent, pass } = await plain({ replicationFactor: 2 }, 'b')
    coordinator.setAvailable('b', false)
    await coordinator.put('k', 1, 'ONE').then(() => coordinator.settled())
    silent.add('b')
    coordinator.setAvailable('b', true)
    coordinator.setAvailable('b', true)
    await pass(2000, 1000)
    expect(sent).toEqual(['a', 'b', 'b'])
    expect(await all(coordinator.underReplicated())).toMatchObject([
      { reason: 'b: no answer within 1000 ms' },
    ])
  })

  test('and the list keep any name of a peer and any key over a restart', async () => {
    const [engine, peer, key] = [new MemoryEngine(), 'b/ä %0041', 'k/\0']
    const first = await plain({ replicationFactor: 2, engine }, peer)
    first.failing.add(peer)
    await first.coordinator.put(key, 1, 'ONE').then(() => first.coordinator.close())
    const { coordinator, sent } = await plain({ replicationFactor: 2, engine }, peer)
    expect(sent).toEqual([peer])
    expect(coordinator.status()).toMatchObject({ handedOff: 1, hints: 0, underReplicated: 0 })
  })

  test('that are too old when their peer returns are left to repair', async () => {
    const { coordinator, env, key } = await trio({ hintWindowMs: 1 })
    coordinator.setAvailable('c', false)
    await coordinator.put(key(), 1).then(() => coordinator.settled())
    env.stepClock(2)
    coordinator.setAvailable('c', true)
    await coordinator.settled()
    expect(coordinator.status()).toMatchObject({ hints: 0, handedOff: 0, repair: { copied: 1 } })
  })

  test('that can not be loaded fail the start and the puts, and are an error', async () => {
    const engine = new MemoryEngine()
    vi.spyOn(engine, 'scan').mockImplementation(() => {
      throw new Error('unreadable')
    })
    const coordinator = new Coordinator({ put: vi.fn() }, { env: new VirtualEnv(), engine })
    await expect(coordinator.put('k', 1)).rejects.toThrow('unreadable')
    expect(coordinator.status().errors).toBe(1)
  })

  test('that the disk refuses are an error, and their event is listed all the same', async () => {
    const { coordinator, engine, away, key } = await trio()
    const errors = vi.fn()
    coordinator.on('error', errors)
    vi.spyOn(engine, 'write').mockRejectedValue(new Error('full'))
    away.add('c')
    await coordinator.put(key(), 1).then(() => coordinator.settled())
    expect(errors.mock.calls).toEqual([[new Error('full')], [new Error('full')]])
    expect(coordinator.status()).toMatchObject({ errors: 2, hints: 0, underReplicated: 1 })
  })

  test('are retried after the shortest pause again once a peer returns', async () => {
    const { coordinator, failing, sent, pass } = await plain({ replicationFactor: 2 }, 'b')
    failing.add('b')
    await coordinator.put('k', 1, 'ONE')
    await pass(70_000, 10_000)
    coordinator.addPeer({ id: 'b' })
    await coordinator.settled()
    sent.length = 0
    await pass(10_000, 10_000)
    expect(sent).toContain('b')
  })
})

describe('a sweep', () => {
  test('covers its range, asks for digests, and does not ask a peer that is down', async () => {
    const { coordinator, transport, logs, key } = await trio({ pageRows: 7 })
    for (const n of [0, 1, 2]) await logs.a.put(key(n), n)
    coordinator.setAvailable('c', false)
    const report = await coordinator.repair({ from: key(1), to: key(2) })
    expect(report).toEqual({ ...NOTHING, events: 1, copied: 1, unconfirmed: 1, unreachable: ['c'] })
    expect(transport.range.mock.calls).toEqual([
      [{ id: 'b' }, { from: '', limit: 1, digests: true, summarize: '' }],
      [{ id: 'b' }, { from: key(1), below: key(2), limit: 7, digests: true }],
    ])
    expect(coordinator.status().underReplicated).toBe(0)
  })

  test('copies from the next holder if one fails, and says so if all do', async () => {
    const { coordinator, transport, logs, key } = await trio()
    for (const log of [logs.b, logs.c]) await log.put(key(), 1)
    transport.get.mockResolvedValueOnce(undefined).mockRejectedValueOnce(new Error('busy'))
    expect(await coordinator.repair()).toMatchObject({ copied: 0, missing: 1 })
    expect(await all(coordinator.underReplicated())).toMatchObject([{ reason: 'a: busy' }])
    transport.get.mockRejectedValueOnce(new Error('busy'))
    expect(await coordinator.repair()).toMatchObject({ copied: 1, missing: 0 })
    expect([await logs.a.get(key()), coordinator.status().underReplicated]).toEqual([1, 0])
  })

  test('leaves an event alone that has expired on its target', async () => {
    const { coordinator, transport, logs, key } = await trio()
    await logs.a.put(key(), 1)
    transport.put.mockRejectedValue(skerryError('EVENTS_EXPIRED', key()))
    expect(await coordinator.repair()).toEqual({ ...NOTHING, events: 1 })
    expect(transport.put).toHaveBeenCalledOnce()
  })

  test('makes no copy beyond the factor that does not bring the event to another region', async () => {
    const options = { replicationFactor: 2, replicationStrategy: { otherRegionReplicas: 1 } }
    const { coordinator, transport, logs, key } = await trio(options)
    coordinator.addPeer({ id: 'far' }, { region: 'r' })
    transport.range.mockImplementation(async ({ id }, range) =>
      logs[id === 'b' ? 'b' : 'c'].rangeReplicas(range),
    )
    transport.put.mockRejectedValue(new Error('full'))
    for (const log of [logs.a, logs.b]) await log.put(key(), 1)
    expect(await coordinator.repair()).toMatchObject({ missing: 1 })
    expect(transport.put.mock.calls.map(([{ id }]) => id)).toEqual(['far'])
  })

  test('names the nodes that differ', async () => {
    const { coordinator, logs, key } = await trio()
    const conflict = vi.fn()
    coordinator.on('conflict', conflict)
    await Promise.all([logs.b.put(key(), 1), logs.c.put(key(), 2)])
    await coordinator.repair()
    expect(conflict.mock.calls).toEqual([[key(), ['b', 'c']]])
  })

  test('after a peer was dropped leaves events to their other holders', async () => {
    const { coordinator, logs, key } = await trio()
    coordinator.addPeer({ id: 'gone' })
    await logs.a.put(key(), 'own')
    await logs.b.put(key(1), 'not here')
    for (let n = 2; n < 42; n++) for (const log of [logs.a, logs.b]) await log.put(key(n), n)
    coordinator.dropPeer({ id: 'gone' })
    await coordinator.settled()
    expect([await logs.c.get(key()), await logs.c.get(key(1))]).toEqual(['own', undefined])
    const shared = (await logs.c.latestReplicas(99)).length - 1
    expect(shared).toBeGreaterThan(10)
    expect(shared).toBeLessThan(30)
  })

  test('does not follow the drop of an unknown peer', async () => {
    const { coordinator } = await trio()
    coordinator.dropPeer({ id: 'nobody' })
    await coordinator.settled()
    expect(coordinator.status().repair.sweeps).toBe(0)
  })

  test('runs at each sweep interval, and copies missing replicas despite a failed write', async () => {
    const { coordinator, logs, key, pass } = await trio({ sweepIntervalMs: 1000 })
    await logs.b.put(key(), 1)
    vi.spyOn(logs.a, 'writeReplica').mockRejectedValueOnce(new Error('full'))
    await pass(2000, 1000)
    expect(coordinator.status().repair).toEqual({ sweeps: 2, copied: 2 })
  })

  test('copies 32 events at a time, and ends when the coordinator closes', async () => {
    const { coordinator, transport, logs, key } = await trio({ replicationFactor: 2 })
    for (let n = 0; n < 40; n++) await logs.a.put(key(n), n)
    transport.put.mockImplementation(async () => void coordinator.close())
    expect(await coordinator.repair()).toMatchObject({ events: 32, copied: 32 })
  })
})
