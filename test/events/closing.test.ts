import { describe, expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { Coordinator } from '../../src/events/coordinator.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { type EventLogOptions, openEventLog } from '../../src/events/log/log.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { all, trio } from './trio.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

/** A disk with an event log that can be opened again and again. */
function disk() {
  const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
  const startMs = wallMs(env)
  const key = (afterMs = 0) => keyAt(startMs + afterMs)
  return {
    ...{ env, engine, key },
    hour: (n: number) => ({ from: key(n * HOUR_MS), below: key((n + 1) * HOUR_MS) }),
    open: (options: Partial<EventLogOptions> = {}) =>
      openEventLog(engine, { env, interval: 'PT1H', ...options }),
    pass: (ms = 0, stepMs = ms) => passTime(env, ms, stepMs),
  }
}

describe('an interval', () => {
  test.each([
    [undefined, 24 * 60],
    ['PT3H', 180],
    ['PT1H', 60],
    ['PT15M', 15],
    ['PT5M', 5],
  ] as const)('of %s lasts %d minutes', async (interval, minutes) => {
    const { open, key } = disk()
    const below = key(minutes * MINUTE_MS)
    const log = await open({ interval })
    expect(log.intervalOf(key(1))).toEqual({ from: key(), below, state: 'open' })
    expect(() => log.intervalOf('no key')).toThrow(/not a key/)
  })

  test('that ended while the node was down is announced after the start', async () => {
    const { env, open, key, hour, pass } = disk()
    const first = await open()
    for (const n of [0, 1]) await first.put(key(n * HOUR_MS), n)
    first.close()
    env.stepClock(3.5 * HOUR_MS)
    const [log, closed] = [await open(), vi.fn()]
    log.on('intervalClosed', closed)
    await pass(9999)
    expect(await all(log.intervals())).toMatchObject([{ state: 'closing' }, { state: 'closing' }])
    await pass(1)
    expect(closed.mock.calls).toEqual([[hour(0)], [hour(1)]])
    expect(await all(log.intervals(hour(1).from))).toEqual([{ ...hour(1), state: 'closed' }])
  })

  test('closes within a minute of a jump of the clock, also after the disk refused it once', async () => {
    const { env, engine, open, key, hour, pass } = disk()
    const [log, closed, errors] = [await open(), vi.fn(), vi.fn()]
    log.on('intervalClosed', closed).on('error', errors)
    for (const n of [0, 1]) await log.put(key(n * HOUR_MS), n)
    await pass(10_000)
    env.stepClock(2 * HOUR_MS)
    vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('full'))
    await pass(MINUTE_MS)
    expect([errors.mock.calls, closed.mock.calls]).toEqual([[[new Error('full')]], []])
    await pass(2 * MINUTE_MS, MINUTE_MS)
    expect(closed.mock.calls).toEqual([[hour(0)]])
    env.stepClock(-2 * HOUR_MS)
    await pass(MINUTE_MS)
    await expect(log.put(key(1), 1)).rejects.toThrow(/outside the open intervals/)
    // The timer has fired, and the check that it started is still running.
    env.advance(MINUTE_MS)
    log.close()
    await pass()
    expect(env.timers).toBe(0)
  })

  test('that is still open is never offered for dropping', async () => {
    const { open, key } = disk()
    const log = await open()
    expect([0, -2.5].map((hours) => log.startFor(Date.UTC(2026, 0, 1) + hours * HOUR_MS))).toEqual([
      key(-2 * HOUR_MS),
      key(-3 * HOUR_MS),
    ])
  })
})

describe('a log', () => {
  test.each([{ interval: 'P2D' }, { closeGraceMs: -1 }, { closeGraceMs: Number.NaN }])(
    'refuses the option %j',
    (options) => expect(disk().open(options as object)).rejects.toThrow(Object.keys(options)[0]),
  )

  test('indexes the events that it got while it ran without its subject', async () => {
    const { open, key } = disk()
    for (const [n, subject] of ['s', undefined].entries())
      await (await open({ subject })).put(key(n), { s: 'x' })
    const log = await open({ subject: 's' })
    const keysOf = async (range: object) =>
      (await log.rangeReplicas({ from: '', limit: 9, subject: 'x', ...range })).rows.map(([k]) => k)
    expect(await keysOf({})).toEqual([key(), key(1)])
    expect([await keysOf({ from: key(1) }), await keysOf({ below: key(1) })]).toEqual([
      [key(1)],
      [key()],
    ])
  })

  test('builds its index once, and again if a change of the subject was interrupted', async () => {
    const { engine, open, key } = disk()
    await (await open({ subject: 's' })).put(key(), { s: 'x', t: 'y' })
    const write = engine.write.bind(engine)
    const spy = vi.spyOn(engine, 'write')
    await open({ subject: 's' })
    expect(spy).not.toHaveBeenCalled()
    spy.mockImplementationOnce(write).mockImplementationOnce(write)
    spy.mockRejectedValueOnce(new Error('cut off'))
    await expect(open({ subject: 't' })).rejects.toThrow('cut off')
    const log = await open({ subject: 's' })
    expect((await log.rangeReplicas({ from: '', limit: 9, subject: 'x' })).rows).toHaveLength(1)
  })

  test('knows its oldest and newest event after a restart, and writes none twice', async () => {
    const { engine, open, key } = disk()
    const first = await open()
    for (const n of [0, 1]) await first.put(key(n), n)
    const [log, callback, write] = [await open(), vi.fn(), vi.spyOn(engine, 'write')]
    for (const event of [1, 'another']) log.put(key(1), event, callback)
    await expect.poll(() => callback, { interval: 1 }).toHaveBeenCalledTimes(2)
    expect(callback).toHaveBeenCalledWith()
    expect(callback).toHaveBeenCalledWith(expect.objectContaining({ status: 409 }))
    expect([log.oldest, write.mock.calls]).toEqual([key(), []])
  })

  test('does not confirm an event again before the disk has it', async () => {
    const { engine, open, key } = disk()
    const log = await open()
    vi.spyOn(engine, 'write').mockRejectedValue(new Error('full'))
    const puts = await Promise.allSettled([log.put(key(), 1), log.put(key(), 1)])
    expect(puts.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  })

  test('commits at most 1,000 events at a time, and hides dropped ones before they are deleted', async () => {
    const { engine, open, key } = disk()
    const [log, real] = [await open(), engine.write.bind(engine)]
    const write = vi.spyOn(engine, 'write')
    await log.writeReplicas(Array.from({ length: 1002 }, (_, n) => ({ key: key(n), text: '1' })))
    expect(write.mock.calls.map(([changes]) => changes.length)).toEqual([1000, 2])
    write.mockImplementationOnce(real).mockRejectedValueOnce(new Error('cut off'))
    await expect(log.dropBefore(key(1001))).rejects.toThrow('cut off')
    expect(await log.latestReplicas(9)).toEqual([[key(1001), '1']])
    expect((await log.rangeReplicas({ from: '', limit: 9 })).rows).toEqual([[key(1001), '1']])
    expect(await log.dropBefore(key(1001))).toBe(1001)
    expect(await log.dropBefore(key(1002))).toBe(1)
  })
})

describe('a retention', () => {
  async function alone(retention: string) {
    const scene = disk()
    const [log, beforeDrop] = [await scene.open(), vi.fn()]
    const coordinator = new Coordinator(log, { env: scene.env, retention, beforeDrop })
    await coordinator.put(scene.key(), 1)
    return { ...scene, log, coordinator, beforeDrop }
  }

  test.each([
    ['PT5H', 30],
    ['P2D', 60],
  ])('of %s believes a clock that jumped ahead only after %d minutes', async (retention, wait) => {
    const { env, log, key, pass } = await alone(retention)
    env.stepClock(100 * HOUR_MS)
    await pass((2 * wait - 1) * MINUTE_MS, MINUTE_MS)
    expect(log.oldest).toBe(key())
    await pass(2 * MINUTE_MS, MINUTE_MS)
    expect(log.oldest).toBeUndefined()
  })

  test('calls beforeDrop once for each interval with events, and stops at the close', async () => {
    const { env, log, coordinator, beforeDrop, key, hour, pass } = await alone('PT1H')
    env.stepClock(9 * HOUR_MS)
    for (const ms of [1, 2 * HOUR_MS, 3 * HOUR_MS]) await log.writeReplica(key(ms), '1')
    beforeDrop.mockImplementationOnce(vi.fn()).mockImplementation(() => void coordinator.close())
    await pass(20 * MINUTE_MS, MINUTE_MS)
    expect(beforeDrop.mock.calls).toEqual([[hour(0)], [hour(2)]])
    expect(log.oldest).toBe(key(3 * HOUR_MS))
  })

  test('withdraws its offer to drop when its clock is set back', async () => {
    const { env, logs, key, pass } = await trio({ retention: 'PT1H' })
    const offered = async () => (await logs.a.rangeReplicas({ from: '', limit: 1 })).log!.droppable
    env.stepClock(9 * HOUR_MS)
    await pass(13 * MINUTE_MS, MINUTE_MS)
    expect(await offered()).toBe(key(8 * HOUR_MS))
    env.stepClock(-9 * HOUR_MS)
    await pass(MINUTE_MS)
    expect(await offered()).toBe(key(-HOUR_MS))
  })

  test('follows a peer with shorter intervals by whole intervals, and ignores a malformed offer', async () => {
    const { coordinator, transport, env, logs, key, pass } = await trio({ retention: 'PT1H' })
    env.stepClock(9 * HOUR_MS)
    const log = { start: key(2 * HOUR_MS), droppable: 'x' }
    transport.range.mockResolvedValue({ rows: [], more: false, log })
    await pass(13 * MINUTE_MS, MINUTE_MS)
    expect(coordinator.status().log).toMatchObject({ start: '', waitingFor: ['b', 'c'] })
    transport.range.mockReset()
    await logs.b.dropBefore(key(1.5 * HOUR_MS))
    await pass(MINUTE_MS)
    expect(logs.a.start).toBe(key(HOUR_MS))
  })

  test('does not list an event whose put ends after a peer has dropped it', async () => {
    const scene = await trio({ retention: 'P1D', putTimeoutMs: 90_000, replicaTimeoutMs: 90_000 })
    const { coordinator, transport, logs, key, pass } = scene
    transport.put.mockImplementation(() => new Promise(vi.fn()))
    await coordinator.put(key(), 1, 'ONE')
    await logs.b.dropBefore(key(HOUR_MS))
    await pass(91_000, 1000)
    expect(coordinator.status()).toMatchObject({ inFlight: 0, underReplicated: 0 })
  })
})
