import { expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { type Message, ResponseError, ResponseTimeout } from '../../src/core/receiver.ts'
import { sleep } from '../../src/core/sleep.ts'
import { notesName } from '../../src/events/consumers/runs.ts'
import type { UrlOptions } from '../../src/events/consumers/url-consumer.ts'
import type { CoordinatorOptions } from '../../src/events/options.ts'
import { diagnoseEvents } from '../../src/events/server/findings.ts'
import { group, IDS } from './group.ts'

const HOUR_MS = 3_600_000

interface Data {
  readonly run: number
  readonly replay?: true
  readonly events: readonly { readonly key: string }[]
}

/** Three members that share the consumer 'billing', whose receiver refuses the keys in `bad`. */
async function billing(options: Partial<CoordinatorOptions> = {}, more: Partial<UrlOptions> = {}) {
  const { site, env, cluster, work } = await group(options)
  const books = {
    bad: new Set<string>(),
    outage: undefined as Error | undefined,
    requests: 0,
    /** The size of each request. One above `most` fails with `tooLarge`. */
    sizes: [] as number[],
    most: Infinity,
    tooLarge: new ResponseError(504) as Error,
    taken: [] as Data[],
  }
  const send = async ({ body }: Message) => {
    const { data } = JSON.parse(body) as { data: Data }
    books.requests++
    books.sizes.push(data.events.length)
    if (books.outage) throw books.outage
    if (data.events.length > books.most) throw books.tooLarge
    if (data.events.some(({ key }) => books.bad.has(key))) throw new ResponseError(422)
    books.taken.push(data)
  }
  const consume = (id: string) =>
    site
      .at(id)
      .consumeByUrl('billing', { host: 'books', send, worker: cluster.worker(id), ...more })
  await work(...IDS)
  for (const id of IDS) consume(id)
  await env.advance(100)
  const queue = (id = 'a1') => site.at(id).deadLetterQueue('billing')
  return {
    site,
    env,
    books,
    queue,
    consume,
    taken: (run = 0) =>
      books.taken.flatMap((data) => (data.run === run ? data.events.map(({ key }) => key) : [])),
    listed: async (id = 'a1') => (await env.pass(queue(id).list())).map(({ key }) => key),
    reset: (id: string, from: string) => site.at(id).resetUrlConsumer('billing', from),
    putBad: async (count: number) => {
      const keys = await site.put('a1', count)
      for (const key of keys) books.bad.add(key)
      return keys
    },
    /** Lets all saves of notes on other members fail, until the result is called. */
    failSavesOfNotes: () => {
      const progress = site.transport.progress!.bind(site.transport)
      const spy = vi.spyOn(site.transport, 'progress').mockImplementation(async (peer, call) => {
        if (call.name === notesName('billing') && call.add?.length) throw new Error('disk full')
        return progress(peer, call)
      })
      return () => spy.mockRestore()
    },
    notesOn: async (id: string) =>
      (await site.at(id).answerProgress({ name: notesName('billing'), listFrom: '' })).handled,
    findings: () =>
      IDS.flatMap((id) => diagnoseEvents(id, site.at(id).status(), wallMs(env)).findings ?? []),
  }
}

const SLOW = { pollMs: 300_000 }

test('an outage makes no dead letter, honours Retry-After, and is a finding with its cause', async () => {
  const { site, env, books, taken, listed, findings } = await billing()
  books.outage = new ResponseError(503, 20_000)
  const keys = await site.put('a1', 4)
  await env.advance(90_000)
  expect([books.requests, await listed()]).toEqual([5, []])
  const says = expect.stringContaining("can't deliver to books: the receiver answers 503") as string
  expect(findings()).toMatchObject([{ kind: 'consumer', says }])
  books.outage = undefined
  await env.advance(20_000)
  expect([taken(), books.taken.length, findings()]).toEqual([keys, 1, []])
})

test('an outage at the last attempt makes no dead letter', async () => {
  const { env, books, putBad, listed, taken } = await billing()
  const keys = await putBad(1)
  while (books.requests < 2) await env.advance(10)
  books.outage = new ResponseError(503)
  await env.advance(60_000)
  expect(await listed()).toEqual([])
  books.outage = undefined
  books.bad.clear()
  await env.advance(30_000)
  expect(taken()).toEqual(keys)
})

test.each<readonly [string | number, Error]>([
  ['a time-out', new ResponseTimeout('no response in 15 s')],
  ...[408, 413, 504, 524].map((status) => [status, new ResponseError(status)] as const),
])('a batch is halved after %s, and the next ones keep that size', async (_, tooLarge) => {
  const { site, env, books, taken } = await billing({}, { batchSize: 8 })
  Object.assign(books, { most: 3, tooLarge })
  const keys = await site.put('a1', 16)
  await env.advance(3_000)
  expect([books.sizes, taken()]).toEqual([[8, 4, 2, 2, 2, 2, 2, 2, 2, 2], keys])
})

test('time-outs make no dead letter, are a finding from the third on, and the batches grow again', async () => {
  const { site, env, books, taken, listed, findings } = await billing({}, { batchSize: 8 })
  books.outage = new ResponseTimeout('no response in 15 s')
  const keys = await site.put('a1', 40)
  while (books.requests < 3) await env.advance(50)
  expect(findings()).toMatchObject([{ kind: 'consumer', urgency: 'now' }])
  await env.advance(20_000)
  expect([books.sizes.slice(0, 6), await listed()]).toEqual([[8, 4, 2, 1, 1, 1], []])
  Object.assign(books, { outage: undefined, sizes: [] })
  await env.advance(30_000)
  expect([books.sizes, taken()]).toEqual([[...Array<number>(20).fill(1), 2, 2, 4, 4, 8], keys])
})

test('after a dead letter, further bad events cause no pause, and an outage still does', async () => {
  const { site, env, books, putBad, taken, queue } = await billing()
  await putBad(20)
  const good = await site.put('a1', 1)
  await env.advance(2_000)
  expect([taken(), queue().size]).toEqual([good, 20])
  Object.assign(books, { outage: new ResponseError(503), requests: 0 })
  await site.put('a1', 1)
  await env.advance(3_000)
  expect(books.requests).toBeLessThan(7)
})

test('an event counts as handled only once a majority has its dead letter', async () => {
  const { site, env, putBad, listed, failSavesOfNotes } = await billing()
  const handled = async () =>
    (await site.at('a1').answerProgress({ name: 'billing', listFrom: '' })).handled
  const repair = failSavesOfNotes()
  const keys = await putBad(1)
  await env.advance(10_000)
  expect(await handled()).toEqual([])
  repair()
  await env.advance(30_000)
  expect([await handled(), await listed()]).toEqual([keys, keys])
})

test('no member begins the run of a reset before a majority has saved it', async () => {
  const { site, env, reset, taken, failSavesOfNotes } = await billing()
  const keys = await site.put('a1', 2)
  await env.advance(3_000)
  const repair = failSavesOfNotes()
  await expect(env.pass(reset('a1', 'start'))).rejects.toThrow('is blocked')
  await env.advance(10_000)
  expect(taken(1)).toEqual([])
  repair()
  await env.advance(10_000)
  expect(taken(1)).toEqual(keys)
})

test('pruning leaves room for the dead letters of events that are not handled yet', async () => {
  const { env, putBad, queue, listed } = await billing()
  await putBad(1)
  await env.advance(5_000)
  await env.pass(queue().discard())
  await env.advance(80_000)
  const keys = await putBad(1)
  await env.advance(5_000)
  expect(await listed()).toEqual(keys)
})

test('a dead letter outlives the disk of any member, and is a finding until it is replayed', async () => {
  const { site, env, books, putBad, queue, listed, consume, findings } = await billing()
  const [first, second] = (await putBad(2)) as [string, string]
  await env.advance(5_000)
  for (const id of IDS) {
    site.disks.delete(id)
    await env.pass(site.start(id))
    consume(id)
    await env.advance(3_000)
    expect(await listed(id)).toEqual([first, second])
  }
  books.bad.delete(second)
  // These nodes don't refill their disks, so the events themselves are gone by now.
  for (const key of [first, second]) await env.pass(site.at('a1').put(key, { key }))
  expect(await env.pass(queue().replay())).toEqual({
    settled: 1,
    left: [{ key: first, why: 'the receiver answers 422' }],
  })
  expect(books.taken).toMatchObject([{ replay: true, events: [{ key: second }] }])
  expect(findings()).toContainEqual(
    expect.objectContaining({ says: "The consumer 'billing' has 1 open dead letter." }),
  )
  await env.pass(queue('a2').discard(first))
  await env.advance(10)
  expect(findings().filter(({ kind }) => kind === 'dead-letters')).toEqual([])
  await expect(env.pass(queue('a3').discard(first))).rejects.toThrow('no open dead letter')
})

test('a replay stops at an outage, and settles nothing', async () => {
  const { env, books, putBad, queue, listed } = await billing()
  const keys = await putBad(3)
  await env.advance(10_000)
  Object.assign(books, { outage: new Error('connection refused'), requests: 0 })
  const { settled, left } = await env.pass(queue().replay())
  expect([settled, books.requests, await listed()]).toEqual([0, 1, keys])
  expect(left.at(-1)!.why).toBe('not tried, since connection refused')
})

test('a replay says that its event has expired', async () => {
  const { env, putBad, queue } = await billing({ retention: 'PT1H' }, SLOW)
  const [key] = await putBad(1)
  await env.advance(4 * HOUR_MS)
  const left = [{ key, why: 'the event has expired' }]
  expect(await env.pass(queue().replay())).toEqual({ settled: 0, left })
})

test('at the bound the consumer waits with a finding, and goes on after a discard', async () => {
  const { site, env, putBad, queue, taken, findings } = await billing()
  const open = Array.from({ length: 1000 }, site.nextKey)
  const add = open.flatMap((key) =>
    ['one', 'two', 'three'].map((why) => `r000000/dead/${key}/${why}`),
  )
  const position = { key: 'r', isStart: true }
  for (const id of ['a2', 'a3'])
    await site.at(id).answerProgress({ name: notesName('billing'), add, position })
  expect(await env.pass(queue().list())).toHaveLength(1000)
  const [bad] = await putBad(1)
  const good = await site.put('a1', 1)
  await env.advance(10_000)
  const says = expect.stringContaining(`waits at the event ${bad}, since it may have`) as string
  expect(findings()).toContainEqual(expect.objectContaining({ urgency: 'now', says }))
  expect(taken()).toEqual([])
  await env.pass(queue('a2').discard(open[0]))
  await env.advance(30_000)
  expect([taken(), queue().size]).toEqual([good, 1000])
})

test('a reset sends events again while a member is down, and only the own name shows', async () => {
  const { site, env, taken, reset } = await billing({}, { by: 'key' })
  const keys = await site.put('a1', 12)
  await env.advance(3_000)
  site.away.add('a3')
  site.muted.add('a3')
  expect(await env.pass(reset('a1', keys[2]!))).toEqual({ run: 1, from: keys[2] })
  await env.advance(5_000)
  expect(taken(1)).not.toEqual([])
  await expect(env.pass(reset('a3', 'start'))).rejects.toThrow("consumer 'billing' is blocked")
  site.away.clear()
  site.muted.clear()
  await env.advance(5_000)
  expect(taken(1).sort()).toEqual(keys.slice(2))
  expect(JSON.stringify(IDS.map((id) => site.at(id).status()))).not.toContain('[skerry')
  expect(await site.at('a1').consumerNames()).toEqual(['billing'])
  await env.advance(200_000)
  expect((await site.at('a3').answerProgress({ name: 'billing' })).copy).toBeUndefined()
})

test("a reset to the start also sends the events before the option 'from'", async () => {
  const { site, env, taken, reset } = await billing({}, { from: '20260101T0001' })
  const early = await site.put('a1', 2)
  await env.advance(70_000)
  const late = await site.put('a1', 1)
  await env.advance(3_000)
  await env.pass(reset('a1', 'start'))
  await env.advance(5_000)
  expect([taken(), taken(1)]).toEqual([late, [...early, ...late]])
})

test('of two simultaneous resets, the earlier start counts', async () => {
  const { site, env, taken, reset } = await billing()
  const keys = await site.put('a1', 3)
  await env.advance(3_000)
  const resets = await env.pass(Promise.all([reset('a1', 'now'), reset('a2', 'start')]))
  await env.advance(5_000)
  expect([resets.map(({ run }) => run), taken(1)]).toEqual([[1, 1], keys])
})

test.each(['2999-01-01', 'yesterday', '1767225600', '2026', '', 5, undefined])(
  'a reset from %o is refused',
  async (from) => {
    const { site } = await billing()
    await expect(site.at('a1').resetUrlConsumer('billing', from)).rejects.toThrow("'from' is start")
  },
)

test('a reset keeps a dead letter open until its event is delivered', async () => {
  const { env, books, putBad, listed, reset } = await billing()
  const [first, second] = await putBad(2)
  await env.advance(5_000)
  await env.pass(reset('a1', 'now'))
  await env.advance(5_000)
  expect(await listed()).toEqual([first, second])
  books.bad.delete(first!)
  await env.pass(reset('a1', 'start'))
  await env.advance(10_000)
  expect(await listed()).toEqual([second])
})

test('notes are pruned up to the first open one, and a member that returns with them undoes nothing', async () => {
  const { site, env, putBad, queue, listed, reset, notesOn, taken } = await billing(
    {},
    { by: 'key' },
  )
  const [first, second] = await putBad(2)
  await env.advance(5_000)
  await env.pass(reset('a1', 'now'))
  await env.advance(5_000)
  site.away.add('a3')
  site.muted.add('a3')
  await env.pass(queue().discard(first))
  await env.pass(reset('a1', 'now'))
  await env.advance(80_000)
  expect(await listed()).toEqual([second])
  expect((await notesOn('a1')).join()).not.toContain(first)
  await env.pass(queue().discard(second))
  await env.advance(80_000)
  expect([await notesOn('a1'), await notesOn('a3')].map(({ length }) => length)).toEqual([1, 3])
  site.away.clear()
  site.muted.clear()
  expect([await listed('a1'), await listed('a3')]).toEqual([[], []])
  await env.advance(5_000)
  const keys = await site.put('a1', 12)
  await env.advance(5_000)
  expect([taken(2).sort(), await notesOn('a3')]).toEqual([keys, await notesOn('a1')])
})

test('settled notes behind open dead letters are pruned, and a member that returns with them reopens none', async () => {
  const { site, env, putBad, queue, listed, reset, notesOn } = await billing({}, { by: 'key' })
  const keys = (await putBad(5)) as [string, string, string, string, string]
  const notedOn = async (id: string) =>
    (await notesOn(id)).flatMap((note) => note.split('/')[2] ?? [])
  await env.advance(5_000)
  await env.pass(reset('a1', 'now'))
  await env.advance(5_000)
  site.away.add('a3')
  site.muted.add('a3')
  for (const key of [keys[1], keys[3], keys[4]]) await env.pass(queue().discard(key))
  await env.advance(80_000)
  // Each open one is followed by the note of its settled range.
  const left = [keys[0], `${keys[0]}0`, keys[2], `${keys[2]}0`]
  expect([await notedOn('a1'), await notedOn('a2'), await notedOn('a3')]).toEqual([
    left,
    left,
    keys,
  ])
  // This member no longer runs the consumer, and its memory has none of the pruned notes.
  await env.pass(site.start('a2'))
  site.away.clear()
  site.muted.clear()
  for (const id of IDS) expect(await listed(id)).toEqual([keys[0], keys[2]])
  await env.pass(queue().discard(keys[2]))
  await env.advance(130_000)
  for (const id of IDS) expect(await notedOn(id)).toEqual(left.slice(0, 2))
  expect(await listed()).toEqual([keys[0]])
})

test('forgetting a consumer deletes its runs and its dead letters on all members', async () => {
  const { site, env, putBad, reset, notesOn } = await billing()
  await putBad(1)
  await env.advance(5_000)
  await env.pass(reset('a1', 'start'))
  await env.advance(5_000)
  await env.pass(site.start('a1'))
  await expect(env.pass(site.at('a1').forgetConsumer('billing'))).rejects.toThrow('still runs')
  expect(await notesOn('a1')).not.toEqual([])
  for (const id of IDS) await env.pass(site.start(id))
  await env.advance(100)
  expect(site.at('a1').stoppedConsumers).toMatchObject([{ name: 'billing' }])
  expect(await env.pass(site.at('a1').forgetConsumer('billing'))).toBe(true)
  for (const id of IDS) expect(await site.at(id).consumerNames()).toEqual([])
})

test.each([true, false])(
  "a program's dead letters are kept and replayed, never beside its handler (shared: %s)",
  async (isShared) => {
    const { site, env, cluster, work } = await group()
    await work('a1')
    const [bad] = await site.put('a1', 2)
    const state = { isFixed: false, calls: 0, most: 0 }
    const handled: string[] = []
    const handler = async ({ key }: { key: string }) => {
      state.most = Math.max(state.most, ++state.calls)
      await sleep(env, 3_000).finally(() => state.calls--)
      if (key === bad && !state.isFixed) throw new Error('no/tariff für Köln')
      handled.push(key)
    }
    const deadLetter = vi.fn()
    const worker = isShared ? cluster.worker('a1') : undefined
    const options = { worker, deadLetter, keepDeadLetters: true, maxAttempts: 1 }
    const consumer = site.at('a1').consume('totals', handler, options)
    await env.advance(4_000)
    const queue = site.at('a1').deadLetterQueue('totals')
    expect(await env.pass(queue.list())).toEqual([{ key: bad, why: 'no/tariff für Köln' }])
    state.isFixed = true
    expect(await env.pass(queue.replay())).toEqual({ settled: 1, left: [] })
    expect([handled.at(-1), state.most, deadLetter.mock.calls.length]).toEqual([bad, 1, 1])
    expect(consumer.status()).toMatchObject({ deadLetters: 1, openDeadLetters: 0 })
    expect(diagnoseEvents('a1', site.at('a1').status(), wallMs(env)).findings).toEqual([])
  },
)

test.each([0, 1])(
  'a program that takes over the name of a reset consumer with %i dead letters loses none among the pruned notes',
  async (open) => {
    const { site, env, reset, putBad } = await billing()
    await putBad(open)
    await env.advance(5_000)
    await env.pass(reset('a1', 'now'))
    await env.pass(reset('a1', 'now'))
    await env.advance(200_000)
    for (const id of IDS) await env.pass(site.start(id))
    const [key] = await site.put('a1', 1)
    const options = { keepDeadLetters: true, maxAttempts: 1 }
    const consumer = site
      .at('a1')
      .consume('billing', () => Promise.reject(new Error('no')), options)
    await env.advance(5_000)
    expect(consumer.status().stuck).toMatchObject({ key })
  },
)

test("a stopped consumer's dead letters stay a finding, and can be discarded but not replayed", async () => {
  const { site, env } = await group()
  const [key] = await site.put('a1', 1)
  const options = { keepDeadLetters: true, maxAttempts: 1 }
  site.at('a1').consume('nightly', () => Promise.reject(new Error('no')), options)
  await env.advance(1_000)
  const node = await env.pass(site.start('a1'))
  const findings = async () => {
    await env.advance(11_000)
    return diagnoseEvents('a1', node.status(), wallMs(env)).findings
  }
  expect(await findings()).toMatchObject([{ command: 'skerry events dead-letters nightly' }])
  const left = [{ key, why: 'the consumer does not run on this node' }]
  expect(await env.pass(node.deadLetterQueue('nightly').replay())).toEqual({ settled: 0, left })
  await env.pass(node.deadLetterQueue('nightly').discard())
  expect(await findings()).toEqual([])
  expect(() => node.deadLetterQueue('other')).toThrow("runs no consumer 'other'")
})
