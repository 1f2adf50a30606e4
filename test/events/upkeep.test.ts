import { describe, expect, test, vi } from 'vitest'
import { Coordinator } from '../../src/events/coordinator.ts'
import { openEventLog } from '../../src/events/log/log.ts'
import { Records } from '../../src/events/log/records.ts'
import { subjectOf } from '../../src/events/log/subjects.ts'
import { resolveOptions } from '../../src/events/options.ts'
import { Tail } from '../../src/events/reading/tail.ts'
import { resolveServerEvents } from '../../src/events/server/options.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { all, trio } from './trio.ts'

const HOUR_MS = 3_600_000
const never = () => new Promise<never>(vi.fn())
const failure = (code: string) => ({ code: `SKERRY_EVENTS_${code}` })

describe('a coordinator', () => {
  test('that is closed leaves no timer and accepts no event', async () => {
    const scene = await trio({ retention: 'P1D', sweepIntervalMs: 1000 })
    const { coordinator, env, logs, away, key, pass } = scene
    const consumer = coordinator.consume('c', vi.fn())
    await coordinator.putMany([{ key: key(), event: 1 }])
    away.add('c')
    await coordinator.put(key(1), 1)
    await pass(2000, 500)
    expect(coordinator.status().repair.sweeps).toBe(2)
    await Promise.all([coordinator.close(), consumer.ended])
    for (const log of Object.values(logs)) log.close()
    await pass()
    expect(env.timers).toBe(0)
    for (const put of [coordinator.put(key(2), 1), coordinator.putMany([])])
      await expect(put).rejects.toMatchObject(failure('CLOSED'))
  })

  test('counts its puts by level and outcome', async () => {
    const { coordinator, transport, away, key, pass } = await trio()
    await coordinator.putMany([0, 1].map((n) => ({ key: key(n), event: n })))
    away.add('c')
    await expect(coordinator.put(key(2), 1, 'ALL')).rejects.toMatchObject(failure('FAILED'))
    transport.put.mockImplementation(never)
    const late = coordinator.put(key(3), 1).catch((error: unknown) => error)
    await pass(4999, 1000)
    expect(coordinator.status().inFlight).toBe(1)
    await pass(1)
    expect(await late).toMatchObject(failure('TIMEOUT'))
    coordinator.setAvailable('c', false)
    await expect(coordinator.put(key(4), 1, 'ALL')).rejects.toMatchObject(failure('UNAVAILABLE'))
    const puts = { acknowledged: 2, failed: 1, timeout: 1, unavailable: 1 }
    expect(coordinator.status()).toMatchObject({ puts, inFlight: 0, peers: 2 })
    expect(coordinator.puts.get('ALL')).toEqual({ ...puts, acknowledged: 0, timeout: 0 })
  })

  test('refuses the second of two different events under one key of a batch', async () => {
    const { coordinator, key } = await trio()
    expect(await coordinator.putMany([1, 2].map((event) => ({ key: key(), event })))).toMatchObject(
      [{ status: 'fulfilled' }, { reason: failure('CONFLICT') }],
    )
  })

  test('retries with pauses that grow to 32 intervals, and start again after a success', async () => {
    const { coordinator, transport, env, away, key, pass } = await trio({ retryIntervalMs: 1000 })
    const handedOff = vi.fn()
    coordinator.on('handedOff', handedOff)
    const secondsOfTries = async (event: number, seconds: number) => {
      away.add('c')
      await coordinator.put(key(event), 1).then(() => coordinator.settled())
      const [beganMs, tries] = [env.monotonicMs(), new Set<number>()]
      transport.put.mockImplementation(() => {
        tries.add((env.monotonicMs() - beganMs) / 1000)
        return Promise.reject(new Error('away'))
      })
      await pass(seconds * 1000, 1000)
      transport.put.mockReset()
      away.clear()
      await pass(32_000, 1000)
      return [...tries]
    }
    expect(await secondsOfTries(0, 127)).toEqual([1, 3, 7, 15, 31, 63, 95, 127])
    expect(await secondsOfTries(1, 3)).toEqual([1, 3])
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0, handedOff: 2 })
    expect(handedOff.mock.calls).toEqual([
      ['c', 1],
      ['c', 1],
    ])
  })

  test('keeps its list of under-replicated events over a restart, and reads it in pages', async () => {
    const { coordinator, start, away, key, pass } = await trio({ pageRows: 2 })
    const listed = vi.fn()
    coordinator.on('underReplicated', listed)
    away.add('c')
    for (const n of [2, 0, 1]) await coordinator.put(key(n), n)
    await pass()
    const before = await all(coordinator.underReplicated())
    expect(listed).toHaveBeenCalledTimes(3)
    await coordinator.close()
    const again = await start()
    expect(again.status()).toMatchObject({ hints: 3, underReplicated: 3 })
    expect(await all(again.underReplicated())).toMatchObject(
      [0, 1, 2].map((n) => ({ key: key(n), missing: 1, holders: ['a', 'b'] })),
    )
    expect(before.map(({ text }) => text)).toEqual([undefined, undefined, undefined])
  })

  test('without hints completes all listed events when a peer returns', async () => {
    const { coordinator, logs, key } = await trio({ maxHints: 0 })
    coordinator.setAvailable('c', false)
    for (const n of [1, 0, 2]) await coordinator.put(key(n), n)
    await coordinator.settled()
    coordinator.setAvailable('c', true)
    await coordinator.settled()
    expect(await logs.c.latestReplicas(9)).toHaveLength(3)
    expect(coordinator.status()).toMatchObject({ underReplicated: 0, repair: { copied: 3 } })
  })

  test.each(['is dropped', 'holds another event', 'has dropped the interval'])(
    'drops a hint for a peer that %s',
    async (why) => {
      const { coordinator, logs, key } = await trio()
      coordinator.setAvailable('c', false)
      await coordinator.put(key(), 1).then(() => coordinator.settled())
      if (why === 'holds another event') await logs.c.put(key(), 2)
      if (why === 'has dropped the interval') await logs.c.dropBefore(key(HOUR_MS))
      if (why === 'is dropped') coordinator.dropPeer({ id: 'c' })
      else coordinator.setAvailable('c', true)
      await coordinator.settled()
      expect(coordinator.status()).toMatchObject({ hints: 0, handedOff: 0, errors: 0 })
    },
  )

  test('reports the copies, conflicts and unreachable peers of a repair, and ignores differences in white space', async () => {
    const { coordinator, logs, away, key } = await trio()
    const texts = [['1'], ['1', '2'], ['{"a":1}', '{ "a": 1 }'], ['1']]
    for (const [n, [own, other]] of texts.entries()) {
      await logs.a.writeReplica(key(n), own!)
      if (other) await logs.b.writeReplica(key(n), other)
    }
    away.add('c')
    const onProgress = vi.fn()
    expect(await coordinator.repair({ to: key(3), onProgress })).toEqual({
      ...{ events: 3, copied: 1, missing: 0, unconfirmed: 2, conflicts: 1, unreachable: ['c'] },
    })
    expect(onProgress).toHaveBeenLastCalledWith(3, key(2))
    expect(await all(coordinator.scan({ from: key(1), to: key(3) }))).toHaveLength(2)
    expect(coordinator.status().conflicts).toBe(2)
  })

  test('lists an event whose copy fails during a read', async () => {
    const { coordinator, transport, logs, key } = await trio()
    await logs.a.put(key(), 1)
    transport.put.mockRejectedValue(new Error('full'))
    await coordinator.get(key()).then(() => coordinator.settled())
    expect(await all(coordinator.underReplicated())).toMatchObject([{ key: key(), missing: 2 }])
  })

  test.each([
    ['ONE', 0],
    ['QUORUM', 1],
    ['ALL', 2],
  ] as const)('at the level %s reads with %d peers away', async (commitLevel, most) => {
    const { coordinator, away, key } = await trio({ commitLevel })
    for (const [count, id] of ['b', 'c', ''].entries()) {
      const reads = await Promise.allSettled([coordinator.get(key()), all(coordinator.scan())])
      const status = count <= most ? 'fulfilled' : 'rejected'
      expect(reads).toMatchObject([{ status }, { status }])
      away.add(id)
    }
  })

  test('asks twice for a page, and waits a second for each answer', async () => {
    const { coordinator, transport, logs, key, pass } = await trio({ commitLevel: 'ONE' })
    await logs.b.put(key(), 1)
    transport.range.mockImplementationOnce(never)
    const [events] = await Promise.all([all(coordinator.scan()), pass(1000)])
    expect(events).toEqual([{ key: key(), event: 1 }])
  })

  test('that does not know its peers yet answers only with events that it has', async () => {
    const { coordinator, key } = await trio()
    await coordinator.put(key(), 1)
    coordinator.knowsPeers = false
    for (const read of [coordinator.get(key(1)), all(coordinator.scan())])
      await expect(read).rejects.toMatchObject(failure('INCOMPLETE'))
    expect(await coordinator.get(key())).toBeDefined()
    expect(await all(coordinator.scan({ maxUnreachable: 9 }))).toHaveLength(1)
  })

  test.each([
    [{ id: 'a' }, {}],
    [{ id: '' }, {}],
    [{ id: 'd' }, { zone: '' }],
    [{ id: 'd' }, { zone: 7 as never }],
    [{ id: 'd' }, { region: '' }],
    [{ id: 'd' }, { zoneInRegion: '' }],
    [{ id: 'd' }, { weight: -1 }],
    [{ id: 'd' }, { weight: Infinity }],
  ])('refuses the peer %j at %j', async (peer, location) => {
    const { coordinator } = await trio()
    expect(() => coordinator.addPeer(peer, location)).toThrow(/peer/)
    expect(coordinator.status().peers).toBe(2)
  })

  test('on a plain storage keeps the text of an event until a peer takes it', async () => {
    const options = { env: new VirtualEnv(), replicationFactor: 2, maxHints: 0 }
    const coordinator = new Coordinator({ put: () => Promise.resolve() }, options)
    const sent = vi.fn((..._: unknown[]) => Promise.resolve())
    coordinator.on('_put', sent)
    await coordinator.put('k', 7, 'ONE').then(() => coordinator.settled())
    coordinator.addPeer({ id: 'b' })
    await coordinator.settled()
    expect(sent.mock.calls).toMatchObject([[{ id: 'b' }, 'k', 7, expect.any(Function)]])
    expect(coordinator.status().underReplicated).toBe(0)
  })
})

describe('retention', () => {
  test('waits for each peer to agree, and for an absent one a tenth longer', async () => {
    const { coordinator, logs, away, key, pass } = await trio({ retention: 'PT20H' })
    await coordinator.put(key(), 1)
    logs.b.agreeToDrop(key(HOUR_MS))
    away.add('c')
    const passHours = (hours: number) => pass(hours * HOUR_MS, HOUR_MS / 2).then(() => pass(60_000))
    await passHours(22.5)
    expect(await coordinator.get(key())).toBeDefined()
    expect(coordinator.status().log).toMatchObject({ oldestMs: 1_767_225_600_000 })
    await passHours(1)
    expect(coordinator.status().log).toMatchObject({ start: key(HOUR_MS), oldestMs: undefined })
  })

  test('hides and forgets the events that a peer has dropped, and ignores a malformed start', async () => {
    const { coordinator, transport, logs, key, pass } = await trio({ retention: 'P1D' })
    transport.put.mockRejectedValue(new Error('full'))
    await coordinator.put(key(), 1, 'ONE')
    await pass()
    transport.range.mockResolvedValue({ rows: [], more: false, log: { start: 'x', droppable: '' } })
    await pass(60_000)
    expect(coordinator.status()).toMatchObject({ hints: 2, underReplicated: 1, errors: 0 })
    transport.range.mockReset()
    await logs.b.dropBefore(key(HOUR_MS))
    await pass(60_000)
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0 })
    expect([await coordinator.get(key()), await logs.a.get(key())]).toEqual([undefined, 1])
  })
})

describe('a consumer', () => {
  test('has a name of its own, which is free again after its end', async () => {
    const { coordinator, logs, key, pass } = await trio()
    for (const n of [0, 1, 2]) await logs.a.put(key(n), n)
    const handler = vi.fn(() => void first.close())
    const first = coordinator.consume('c', handler, { from: key(1) })
    for (const name of ['c', '']) expect(() => coordinator.consume(name, handler)).toThrow(/name/)
    await pass()
    expect(handler.mock.calls).toEqual([[{ key: key(1), event: 1 }]])
    await coordinator.consume('c', handler).close()
  })

  test('moves its position past closed intervals only after hearing all peers', async () => {
    const { coordinator, engine, logs, away, key, pass } = await trio()
    const records = new Records(engine, 'consumers/')
    const handled: unknown[] = []
    await logs.a.put(key(), 'own')
    await logs.c.put(key(1), 'late')
    away.add('c')
    await pass(3 * HOUR_MS, HOUR_MS / 2)
    coordinator.consume('c', ({ event }) => handled.push(event), { pollMs: 30_000 })
    await pass(30_000)
    expect([handled, records.get('at/c')]).toEqual([['own'], ''])
    away.clear()
    await pass(30_000)
    expect(handled).toEqual(['own', 'late'])
    expect(await all(records.pages({ from: '', below: '~' }))).toMatchObject([
      [
        ['at/c', {}],
        ['unread/c', {}],
      ],
    ])
  })
})

test('a tail goes on after a failed scan, repeats nothing, and leaves no timer', async () => {
  const { coordinator, env, logs, away, key, pass } = await trio()
  const [failed, timers] = [vi.fn(), env.timers]
  await logs.a.put(key(-1), 'earlier')
  const tail = new Tail(coordinator, { env, failed, maxUnreachable: 0 })
  away.add('c')
  const batches = all(tail.batches())
  await logs.a.put(key(), 1)
  await pass()
  away.clear()
  await pass(12_000, 1000)
  tail.close()
  expect([await batches, failed.mock.calls.length]).toEqual([[[{ key: key(), text: '1' }]], 1])
  expect(env.timers).toBe(timers)
})

describe('a log', () => {
  test('drops the index of subjects with the events, and keeps its start if the disk refuses', async () => {
    const { env, key } = await trio()
    const engine = new MemoryEngine()
    const log = await openEventLog(engine, { env, subject: 's' })
    for (const n of [1, 0, 2]) await log.put(key(n), { s: 'x' })
    expect(log.oldest).toBe(key())
    vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('full'))
    await expect(log.dropBefore(key(2))).rejects.toThrow('full')
    expect(await log.get(key())).toBeDefined()
    expect([await log.dropBefore(key(2)), await log.dropBefore(key(1))]).toEqual([2, 0])
    expect([log.start, log.oldest]).toEqual([key(2), key(2)])
    const index = await new Records(engine).range({
      from: 'subject/by',
      below: 'subject/c',
      limit: 9,
    })
    expect(index).toHaveLength(1)
  })

  test('answers each replica of a batch with its own failure, and forgets unwritten ones', async () => {
    const { env, key } = await trio()
    const engine = new MemoryEngine()
    const log = await openEventLog(engine, { env })
    await log.put(key(), 1)
    vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('full'))
    const replicas = [key(), key(1), 'bad', key(48 * HOUR_MS)].map((key) => ({ key, text: '1' }))
    expect(await log.writeReplicas(replicas)).toMatchObject([
      ...[undefined, { message: 'full' }, failure('KEY_INVALID'), failure('KEY_OUT_OF_WINDOW')],
    ])
    await log.put(key(1), 2)
  })

  test.each([
    [{ s: 7 }, '7'],
    [{ s: 'x'.repeat(256) }, 'x'.repeat(256)],
    [{ s: 'x'.repeat(257) }, undefined],
    [{ s: ['x'] }, undefined],
    [null, undefined],
  ])('finds the subject of an event (%#)', (event, subject) => {
    expect(subjectOf(JSON.stringify(event), 's')).toBe(subject)
  })
})

describe('options', () => {
  const env = new VirtualEnv()
  test.each(
    Object.entries({
      ...{ replicationFactor: 1, putTimeoutMs: 1, replicaTimeoutMs: 1, maxInFlight: 1 },
      ...{ hintsPerSecond: 1, retryIntervalMs: 1, pageRows: 1, maxHints: 0, closeGraceMs: 0 },
      ...{ maxUnderReplicated: 0, hintWindowMs: 0, sweepIntervalMs: 0 },
    }),
  )('%s is a whole number from %d', (name, least) => {
    expect(() => resolveServerEvents({ [name]: least }, env)).not.toThrow()
    for (const value of [least - 1, 1.5])
      expect(() => resolveServerEvents({ [name]: value }, env)).toThrow(name)
  })

  test.each([
    { id: 'own' },
    { interval: 'P2D' },
    { commitLevel: 'TWO' },
    { subject: '' },
    { exportDirectory: 'out' },
    { replicationStrategy: { zones: 1 } },
  ])('%j is refused', (options) => {
    expect(() => resolveServerEvents(options as object, env)).toThrow(Object.keys(options)[0])
  })

  test('no replica is awaited for longer than its put', () => {
    expect(resolveOptions({ env, putTimeoutMs: 10 }).replicaTimeoutMs).toBe(10)
  })
})
