import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { skerryError } from '../../../src/core/errors.ts'
import { Lease } from '../../../src/features/redis/store/lease.ts'
import { dataAt, merge, said, set, version } from '../../../src/testing/store/scene.ts'
import { BASE, HOUR_MS, sharedRedis, soon } from './scene.ts'

const { connected, open, admin } = sharedRedis()
const holder = () => admin().hget(`${BASE}head`, 'holder')

describe('a lease of 3 s', () => {
  /** Connects two candidates, then stops the clock. The first one wins. */
  async function candidates(won = () => Promise.resolve()) {
    const both = [await connected(), await connected()]
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const [one, other] = both.map(({ keyspace, head }, at) => {
      const events: string[] = []
      const lease = new Lease(keyspace, 3000, {
        server: `server${at}`,
        newRun: () => 'run',
        onBeat: () => Promise.resolve(),
        won,
        ready: () => events.push('ready'),
        lost: () => events.push('lost'),
        failed: () => events.push('failed'),
      })
      onTestFinished(() => lease.close())
      return { lease, keyspace, events, open: () => lease.open(head) }
    })
    return [one!, other!] as const
  }

  test('stays with a holder that beats each second, and its close leaves no timer', async () => {
    const [one, other] = await candidates()
    for (const each of [one, other]) await each.open()
    const beat = vi.spyOn(one.keyspace, 'beat')
    for (let second = 1; second <= 7; second++) {
      beat.mockClear()
      await vi.advanceTimersByTimeAsync(1000)
      expect(beat).toHaveBeenCalledOnce()
      await Promise.all([one, other].map(({ lease }) => lease.beatNow()))
      await vi.advanceTimersByTimeAsync(0)
    }
    expect([one.events, other.events]).toEqual([['ready'], []])
    for (const { lease } of [other, one]) await lease.close()
    expect([one.lease.holds, one.lease.term, vi.getTimerCount()]).toEqual([false, undefined, 0])
  })

  test('ends 3 s after the last heartbeat was sent, before another server may take it', async () => {
    const [one, other] = await candidates()
    for (const each of [one, other]) await each.open()
    const beat = one.keyspace.beat.bind(one.keyspace)
    vi.spyOn(one.keyspace, 'beat')
      .mockImplementationOnce((...given) =>
        beat(...given).finally(() => vi.advanceTimersByTime(500)),
      )
      .mockRejectedValue(new Error('cut off'))
    await one.lease.beatNow()
    const holdersAfter = async (ms: number) => {
      await vi.advanceTimersByTimeAsync(ms)
      // The first call may join a heartbeat that is under way.
      for (let count = 0; count < 2; count++) await other.lease.beatNow()
      return [one, other].filter(({ lease }) => lease.holds).map(({ lease }) => lease.term)
    }
    const holders = []
    for (const ms of [0, 2499, 1, 499, 1]) holders.push(await holdersAfter(ms))
    expect(holders).toEqual([['1'], ['1'], [], [], ['2']])
    expect([...new Set(one.events)]).toEqual(['ready', 'failed', 'lost'])
  })

  test.each(['holder', 'term'])('is lost at a heartbeat that finds another %s', async (field) => {
    const [one] = await candidates()
    await one.open()
    await admin().hset(`${BASE}head`, field, '7')
    await one.lease.beatNow()
    expect([one.events, one.lease.holds]).toEqual([['ready', 'lost'], false])
  })

  test('is not released by a server that was overtaken', async () => {
    const [one] = await candidates()
    await one.open()
    await admin().hset(`${BASE}head`, 'holder', 'another')
    await one.lease.close()
    expect(await holder()).toBe('another')
  })

  test.each([
    ['fails', () => Promise.reject(new Error('gone'))],
    ['outlasts it', () => Promise.resolve(void vi.advanceTimersByTime(3000))],
  ])('is not used if loading its state %s', async (_, won) => {
    const [one] = await candidates(won)
    await Promise.allSettled([one.open()])
    expect([one.events, one.lease.holds, one.lease.term]).toEqual([['lost'], false, undefined])
  })

  test('that is won while its server closes is released', async () => {
    const [one] = await candidates()
    const script = one.keyspace.script.bind(one.keyspace)
    let closed: Promise<void> | undefined
    vi.spyOn(one.keyspace, 'script').mockImplementation((name, given) => {
      if (name === 'skerryCampaign') closed = one.lease.close()
      return script(name, given)
    })
    await one.lease.beatNow()
    await closed
    expect([await holder(), one.events]).toEqual(['', []])
  })
})

test('a store closes its connections though a heartbeat fails meanwhile', async () => {
  const { store, server, keyspace } = await open()
  let fail!: (error: Error) => void
  vi.spyOn(keyspace, 'beat').mockReturnValue(new Promise((_, reject) => (fail = reject)))
  const beat = server.lease.beatNow().catch((error: unknown) => error)
  const closed = store.close()
  setImmediate(fail, new Error('Command timed out'))
  await Promise.all([closed, beat])
  await soon(() => keyspace.client.status).toBe('end')
  await soon(() => admin().pubsub('CHANNELS')).toEqual([])
})

test('the next holder takes over checkpoints, acknowledgements and hidden versions, in a new run', async () => {
  const [one, other] = [await open(), await open()]
  const position = { epoch: 'e', run: 'r', seq: 1 }
  const { epoch, run } = one.store
  await merge(one.store, version('a', HOUR_MS, '1'))
  await one.store.saveCheckpoints([{ peer: 'p', key: '**', position, ownEpoch: epoch }])
  await one.store.saveAcknowledgements([said('p', '**', 1)])
  await one.store.raiseHorizons([{ key: '**', stamp: 5n }])
  await other.server.lease.beatNow()
  expect([one.env.timers, other.env.timers]).toEqual([1, 0])
  await one.store.close()
  await soon(() => other.server.lease.holds).toBe(true)
  const { store } = other
  expect([store.checkpoint('p', '**'), store.wasAcknowledged('a', 1)]).toEqual([position, true])
  const known = [run, store.run].map((each) => store.remembers({ epoch, run: each, seq: 1 }))
  expect([store.run === run, known, one.env.timers]).toEqual([false, [true, true], 0])
  other.env.advance(HOUR_MS)
  await soon(() => dataAt(store, 'a')).toBe('1')
})

test('a holder that was overtaken says so, and stops revealing hidden versions', async () => {
  const { store, server, env } = await open()
  const [led, unsubscribed] = [vi.fn(), vi.fn()]
  store.lead(led)
  store.lead(unsubscribed)()
  await merge(store, version('a', HOUR_MS, '1'))
  await admin().hset(`${BASE}head`, 'holder', 'another')
  await server.lease.beatNow()
  expect([led.mock.calls, unsubscribed.mock.calls, env.timers]).toEqual([
    [[true], [false]],
    [[true]],
    0,
  ])
})

test('the holder reveals a hidden version of another server, though its first check fails', async () => {
  const [one, other] = [await open(), await open()]
  await set(one.store, 'b', '1')
  await other.store.merge([version('a', HOUR_MS, '1')], { peer: '' })
  await soon(() => one.store.seq).toBe(2)
  vi.spyOn(one.keyspace, 'page').mockRejectedValueOnce(new Error('gone'))
  await expect(one.server.lease.beatNow()).rejects.toThrow('gone')
  for (const { server } of [one, other]) await server.lease.beatNow()
  expect([one.env.timers, other.env.timers]).toEqual([1, 0])
  one.env.advance(HOUR_MS)
  await soon(() => dataAt(one.store, 'a')).toBe('1')
})

test('a relayed request reaches the holder once, gets its answer, and leaves no timer', async () => {
  const [one, other] = [await open(), await open()]
  const refusal = skerryError('STORE_BUSY')
  const handler = vi.fn().mockResolvedValueOnce(undefined).mockRejectedValueOnce(refusal)
  one.store.relay.handler = handler
  await other.store.relay.ask({ forget: 'a' })
  const { code, status, message } = refusal
  await expect(other.store.relay.ask({ forget: 'b' })).rejects.toMatchObject({
    code,
    status,
    message,
  })
  expect([handler.mock.calls, other.env.timers]).toEqual([
    [[{ forget: 'a' }], [{ forget: 'b' }]],
    0,
  ])
})
