import { describe, expect, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { Coordinator } from '../../src/events/coordinator.ts'
import type { ReplicaStore } from '../../src/events/peers/storage.ts'
import { assertBatch } from '../../src/events/put/batch.ts'
import { Deadlines } from '../../src/events/put/deadlines.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { all, plain, trio } from './trio.ts'

const never = () => new Promise<never>(vi.fn())
const caught = (error: unknown) => error
const failure = (code: string) => ({ code: `SKERRY_EVENTS_${code}` })

describe('a put', () => {
  test('waits for the commit level of the options, in each of its forms', async () => {
    const { coordinator, away, key } = await trio({ commitLevel: 'ALL' })
    away.add('c')
    const callback = vi.fn()
    coordinator.put(key(), 1, callback)
    coordinator.put(key(1), 1, 'ONE', callback)
    await expect(coordinator.putText(key(2), '1')).rejects.toMatchObject(failure('FAILED'))
    expect(await coordinator.putTexts([{ key: key(3), text: '1' }])).toMatchObject([
      { reason: failure('FAILED') },
    ])
    expect(callback).toHaveBeenCalledTimes(2)
    expect(callback).toHaveBeenCalledWith(expect.objectContaining(failure('FAILED')))
    expect(callback).toHaveBeenCalledWith(
      undefined,
      expect.objectContaining({ acknowledged: true }),
    )
  })

  test('that fails has the first error as its cause, and says what each node did', async () => {
    const scene = await plain({ replicationFactor: 5 }, 'b', 'c', 'd', 'e')
    const { coordinator, silent, answers, pass } = scene
    coordinator.setAvailable('b', false)
    silent.add('c').add('d').add('e')
    const put = coordinator.put('k', 1).catch(caught)
    await pass(1000)
    const first = new Error('first')
    answers[0]!(first)
    answers[1]!(skerryError('EVENTS_CONFLICT', 'k'))
    expect(await put).toMatchObject({
      ...{ name: 'PutError', status: 502, cause: first },
      message: expect.stringMatching(/'k'.*: a ok, b down, c failed, d conflict, e silent$/) as '',
    })
  })

  test('that can not succeed writes nothing, and counts the live nodes', async () => {
    const { coordinator, sent } = await plain({ replicationFactor: 3 }, 'b', 'c')
    coordinator.setAvailable('c', false)
    await expect(coordinator.put('k', 1, 'ALL')).rejects.toThrow(/2 live nodes .* ALL with 3/)
    await expect(coordinator.put('', 1)).rejects.toMatchObject(failure('KEY_INVALID'))
    await expect(coordinator.put('k', 1n)).rejects.toThrow(/BigInt/)
    expect(sent).toEqual([])
  })

  test('that no node took is not listed as under-replicated', async () => {
    const { coordinator, failing } = await plain({ replicationFactor: 2 }, 'b')
    failing.add('a').add('b')
    await expect(coordinator.put('k', 1)).rejects.toMatchObject(failure('FAILED'))
    await coordinator.settled()
    expect(coordinator.status()).toMatchObject({ hints: 2, underReplicated: 0 })
  })

  test('with maxUnderReplicated 0 is taken until an event is listed', async () => {
    const { coordinator } = await plain({ replicationFactor: 2, maxUnderReplicated: 0 })
    await coordinator.put('k', 1, 'ONE').then(() => coordinator.settled())
    expect(await all(coordinator.underReplicated())).toMatchObject([{ reason: 'too few nodes' }])
    await expect(coordinator.put('l', 1, 'ONE')).rejects.toThrow(/^0 puts .* and 1 events/)
  })

  test('in flight holds up the close, and one before the start is refused by it', async () => {
    const { coordinator, env, silent, answers, pass } = await plain({ replicationFactor: 2 }, 'b')
    silent.add('b')
    await coordinator.put('k', 1, 'ONE')
    const closed = vi.fn()
    void coordinator.close().then(closed)
    await pass(999)
    expect(closed).not.toHaveBeenCalled()
    answers[0]!()
    await pass()
    expect([closed.mock.calls.length, env.timers]).toEqual([1, 0])
    const opening = new Coordinator({ put: async () => {} }, { env })
    const [put] = await Promise.all([opening.put('k', 1).catch(caught), opening.close()])
    expect(put).toMatchObject(failure('CLOSED'))
  })

  test('waits for a storage that validates asynchronously, also in a batch', async () => {
    const { coordinator, transport, logs, key } = await trio()
    vi.spyOn<ReplicaStore, 'checkReplica'>(logs.a, 'checkReplica').mockImplementation(
      (_key, text) => (text === '1' ? Promise.resolve() : Promise.reject(new Error('invalid'))),
    )
    const events = [1, 2].map((event) => ({ key: key(event), event }))
    expect(await coordinator.putMany(events, 'ALL')).toMatchObject([
      { status: 'fulfilled' },
      { reason: { message: 'invalid' } },
    ])
    expect(transport.put).toHaveBeenCalledTimes(2)
  })

  test.each<[string, (key: string, event: unknown, answer: () => void) => unknown]>([
    ['throws', () => assertBatch(Array(10_001))],
    ['rejects without a reason', vi.fn().mockRejectedValue(undefined)],
    ['rejects before its callback', (_key, _event, _answer) => Promise.reject(new Error('no'))],
  ])('fails on a storage that %s', async (_how, put) => {
    const coordinator = new Coordinator({ put }, { env: new VirtualEnv() })
    await expect(coordinator.put('k', 1)).rejects.toMatchObject(failure('FAILED'))
  })

  test('waits for the callback of a storage that also returns a promise', async () => {
    const put = async (_key: string, _event: unknown, answer: (error: Error) => void) =>
      void setImmediate(() => answer(new Error('full')))
    const coordinator = new Coordinator({ put }, { env: new VirtualEnv() })
    await expect(coordinator.put('k', 1)).rejects.toMatchObject(failure('FAILED'))
  })

  test('takes the answer of a replica store that writes synchronously', async () => {
    const { coordinator, logs, key } = await trio()
    const write = vi.spyOn(logs.a, 'writeReplica').mockReturnValueOnce(undefined as never)
    expect(await coordinator.put(key(), 1, 'ONE')).toMatchObject({ replicas: ['a'] })
    write.mockImplementationOnce(() => {
      throw new Error('full')
    })
    await expect(coordinator.put(key(1), 1, 'ONE')).rejects.toMatchObject({
      cause: new Error('full'),
    })
  })

  test('fails for a peer whose transport throws, or rejects without a reason', async () => {
    const { coordinator, transport, key } = await trio()
    transport.put.mockRejectedValueOnce(undefined).mockImplementationOnce(() => {
      throw new Error('no url')
    })
    await expect(coordinator.put(key(), 1)).rejects.toThrow('b failed, c failed')
  })
})

describe('a substitute', () => {
  /** Makes `b` the one peer that is meant to get each event. */
  async function withSpares(...spares: string[]) {
    const scene = await plain({ replicationFactor: 2, commitLevel: 'ALL' }, 'b')
    for (const id of spares) scene.coordinator.addPeer({ id }, { zone: id })
    return scene
  }

  test('is told whom it stands in for', async () => {
    const { coordinator, transport, away, key } = await trio({ replicationFactor: 2 })
    coordinator.addPeer({ id: 'c' }, { zone: 'z' })
    away.add('b')
    await coordinator.put(key(), 1, 'ALL')
    expect(transport.put.mock.calls).toStrictEqual([
      [{ id: 'b' }, { key: key(), text: '1' }],
      [{ id: 'c' }, { key: key(), text: '1', onBehalfOf: 'b' }],
    ])
  })

  test('that fails gets no hint', async () => {
    const { coordinator, failing } = await withSpares('c')
    coordinator.addPeer({ id: 'd' }, { region: 'r' })
    failing.add('b').add('c')
    expect(await coordinator.put('k', 1)).toMatchObject({ replicas: ['a', 'd'], hinted: ['b'] })
    await coordinator.settled()
    expect(coordinator.status()).toMatchObject({ hints: 1, underReplicated: 0 })
  })

  test('is not replaced once the first node has answered after all', async () => {
    const { coordinator, silent, sent, answers, pass } = await withSpares('c', 'd')
    silent.add('b').add('c').add('d')
    const put = coordinator.put('k', 1)
    await pass(1000)
    answers[0]!()
    expect(await put).toMatchObject({ replicas: ['a', 'b'], hinted: [] })
    await pass(4000, 1000)
    expect(sent).toHaveLength(3)
    expect(coordinator.status()).toMatchObject({ hints: 0, inFlight: 0 })
  })

  test('has its own time to answer, and none is tried after the deadline', async () => {
    const spares = ['c', 'd', 'e', 'f', 'g', 'h', 'i']
    const { coordinator, silent, sent, answers, pass } = await withSpares(...spares)
    for (const id of ['b', ...spares]) silent.add(id)
    const put = coordinator.put('k', 1).catch(caught)
    await pass(500)
    answers[0]!(new Error('full'))
    await pass(999)
    expect(sent).toHaveLength(3)
    await pass(9000, 500)
    expect(await put).toMatchObject(failure('TIMEOUT'))
    expect(sent.length).toBeLessThan(8)
  })

  test('is a peer that joins while a put waits, and only one', async () => {
    const { coordinator, silent, sent, answers, pass } = await withSpares()
    silent.add('b').add('c')
    const put = coordinator.put('k', 1)
    await pass(1000)
    for (const id of ['c', 'd']) coordinator.addPeer({ id })
    answers[1]!()
    expect(await put).toMatchObject({ replicas: ['a', 'c'], hinted: ['b'] })
    expect(sent).toEqual(['a', 'b', 'c'])
  })

  test.each(['drop', 'down'])('is not a peer that left meanwhile (%s)', async (how) => {
    const { coordinator, silent, answers } = await withSpares('c')
    silent.add('b')
    const put = coordinator.put('k', 1).catch(caught)
    coordinator.addPeer({ id: 'c' }, { zone: 'c' })
    if (how === 'drop') coordinator.dropPeer({ id: 'c' })
    else coordinator.setAvailable('c', false)
    answers[0]!(new Error('full'))
    expect(await put).toMatchObject({ message: expect.stringMatching(/a ok, b failed$/) as '' })
  })
})

describe('a batch', () => {
  const twoEvents = (key: (ms: number) => string) =>
    [0, 1].map((event) => ({ key: key(event), event }))

  test('is one request to each peer, counts at its level, and leaves no timer', async () => {
    const { coordinator, transport, env, key } = await trio()
    const { timers } = env
    const value = { acknowledged: true, replicas: ['a', 'b', 'c'], hinted: [] }
    expect(await coordinator.putMany(twoEvents(key), 'ALL')).toEqual(
      Array(2).fill({ status: 'fulfilled', value }),
    )
    await coordinator.settled()
    expect([transport.putMany, transport.put].map(({ mock }) => mock.calls.length)).toEqual([2, 0])
    expect([coordinator.puts.get('ALL')?.acknowledged, env.timers]).toEqual([2, timers])
  })

  test('is answered at its level, and sent singly to a peer that stays silent', async () => {
    const { coordinator, transport, logs, key, pass } = await trio()
    let answer = (_errors: unknown[]) => {}
    transport.putMany.mockImplementationOnce(() => new Promise((resolve) => (answer = resolve)))
    const [first] = await coordinator.putMany(twoEvents(key))
    expect(first).toMatchObject({ value: { replicas: ['a', 'c'] } })
    expect(coordinator.status().inFlight).toBe(2)
    await pass(1000)
    answer([null, null])
    await pass()
    expect(await logs.b.latestReplicas(9)).toHaveLength(2)
    expect(coordinator.status()).toMatchObject({ inFlight: 0, puts: { acknowledged: 2 } })
  })

  test('retries only the events that a peer refuses, and each once', async () => {
    const { coordinator, transport, key } = await trio()
    transport.putMany.mockResolvedValue([null, new Error('busy')])
    await coordinator.putMany(twoEvents(key), 'ALL').then(() => coordinator.settled())
    expect(transport.put.mock.calls.map(([, replica]) => replica.key)).toEqual([key(1), key(1)])
    expect(coordinator.status()).toMatchObject({ inFlight: 0, puts: { acknowledged: 2 } })
  })

  test('is retried once, without delay, if its requests fail', async () => {
    const { coordinator, transport, key } = await trio()
    transport.putMany.mockRejectedValue(new Error('busy'))
    await coordinator.putMany(twoEvents(key), 'ALL').then(() => coordinator.settled())
    expect(transport.put).toHaveBeenCalledTimes(4)
  })

  test('is sent event by event through a transport without batches', async () => {
    const { coordinator, transport, key } = await trio()
    Object.assign(transport, { putMany: undefined })
    await coordinator.putMany(twoEvents(key), 'ALL')
    expect(transport.put).toHaveBeenCalledTimes(4)
  })

  test.each(['a peer is down', 'peers are too few', 'a listener sends'])(
    'is sent event by event if %s',
    async (why) => {
      const { coordinator, transport, key } = await trio()
      transport.putMany.mockImplementation(never)
      if (why === 'a peer is down') coordinator.setAvailable('c', false)
      else if (why === 'peers are too few') coordinator.dropPeer({ id: 'c' })
      else coordinator.on('_put', async () => {})
      await coordinator.putMany(twoEvents(key), 'ONE')
      expect(transport.putMany).not.toHaveBeenCalled()
    },
  )

  test('may have 10,000 events and 8 Mi characters, and no more', () => {
    const [half, one] = [{ text: 'x'.repeat(4 * 1024 * 1024) }, { text: '1' }]
    assertBatch(Array<typeof one>(10_000).fill(one))
    assertBatch([half, half])
    expect(() => assertBatch([half, half, one])).toThrow('8388609 characters')
  })
})

test('deadlines expire at their own times, except those that were ended', () => {
  const env = new VirtualEnv()
  const expired: string[] = []
  const deadlines = new Deadlines<string>(env, 10, (item) => {
    expired.push(`${item} at ${env.monotonicMs()}`)
  })
  const add = (item: string) => {
    env.advance(1)
    return deadlines.add(item, env.monotonicMs())
  }
  const [first, , middle, next, , last] = ['a', 'b', 'c', 'd', 'e', 'f'].map(add)
  for (const ended of [middle, next, last, first, middle]) deadlines.end(ended!)
  add('g')
  expect([deadlines.items, deadlines.size, env.timers]).toEqual([['b', 'e', 'g'], 3, 1])
  env.advance(20)
  add('h')
  env.advance(10)
  expect(expired).toEqual(['b at 12', 'e at 15', 'g at 17', 'h at 38'])
  add('i')
  deadlines.close()
  expect([deadlines.size, env.timers]).toEqual([0, 0])
})

test('a write-only coordinator refuses reads, repairs and a retention', async () => {
  const { coordinator } = await plain({})
  await expect(coordinator.get('k')).rejects.toThrow(/^get needs/)
  await expect(all(coordinator.scan())).rejects.toThrow(/^scan needs/)
  await expect(coordinator.repair()).rejects.toThrow(/^repair needs/)
  expect(() => coordinator.consume('c', vi.fn())).toThrow(/^consume needs/)
  await expect(plain({ retention: 'P1D' })).rejects.toThrow(/needs an event log/)
})

test.each(['', 7])('a coordinator refuses the id %j', (id) =>
  expect(plain({ id: id as string })).rejects.toThrow("option 'id'"),
)
