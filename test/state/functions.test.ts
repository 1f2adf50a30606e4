import { expect, test, vi } from 'vitest'
import type { ActionCall } from '../../src/core/action.ts'
import type { Reads } from '../../src/core/reads.ts'
import { containRejection } from '../../src/server/machine/async-context.ts'
import type { AnyAction } from '../../src/state/rules/actions.ts'
import type { ValueState, ValueWrite } from '../../src/state/values.ts'
import { readDelivery } from '../../src/state/writes/client-write.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { meanwhile } from '../support/meanwhile.ts'
import { code, outcomeOf, scene, type SceneOptions } from './scene.ts'

// What the function of an action or a transaction may do.

const DONE: ValueWrite[] = [{ op: 'set', path: 'done', data: true }]
const mistake = (words: string) => ({
  ...code('CALL_MISTAKEN'),
  message: expect.stringContaining(words) as string,
})

function gate() {
  let open!: () => void
  const opened = new Promise<void>((resolve) => (open = resolve))
  return { open, opened }
}

type Run = (read: Reads, args: unknown, call: ActionCall) => unknown

async function node(options: SceneOptions = {}, schema?: AnyAction['schema']) {
  const run = vi.fn<Run>(() => DONE)
  const actionFailed = vi.fn<(failure: { error: unknown }) => void>()
  const action = { run: run as AnyAction['run'], ...(schema && { schema }) }
  const made = await scene({
    actions: { 'do/*': action, 'other/*': action },
    actionFailed,
    ...options,
  })
  let stamp = made.store.time() - 1000n
  function deliver(name: string, action = 'do') {
    const client = name.charCodeAt(0).toString(16).repeat(16)
    const place = `"outbox":"${client}","after":${stamp},"stamp":${++stamp}`
    const json = `[{"kind":"set","path":"_skerry/call/${action}/${stamp}","data":{},${place}}]`
    const items = readDelivery(json, { name, authenticated: true, may: () => true })
    return made.state.deliver(client, items, { caller: name, ended: new Set() })
  }
  return { ...made, run, actionFailed, deliver, call: () => made.values.push('do/*', {}) }
}

/** Collects the unhandled rejections of `work` that would end a process without listeners of its own. */
async function findFatalRejections(work: () => Promise<unknown>): Promise<unknown[]> {
  const listeners = process.listeners('unhandledRejection')
  const fatal: unknown[] = []
  process.removeAllListeners('unhandledRejection')
  process.setUncaughtExceptionCaptureCallback((error) => fatal.push(error))
  try {
    await work()
    await new Promise(setImmediate)
    await new Promise(setImmediate)
    expect(process.listenerCount('unhandledRejection')).toBe(0)
  } finally {
    process.setUncaughtExceptionCaptureCallback(null)
    for (const listener of listeners) process.on('unhandledRejection', listener)
  }
  return fatal
}

test.for<[string, (read: Reads) => unknown, string]>([
  ['nothing', () => undefined, 'returned no list'],
  ['one write', () => DONE[0], 'returned one write'],
  ['false', () => false, 'returned no list'],
  ['lists of writes', () => [DONE], 'no write'],
  ['promises', (read) => ['a'].map((path) => read.get(path).then(() => DONE[0])), 'Promise.all'],
  ['rejected promises', () => [Promise.reject(new Error('no'))], 'Promise.all'],
  ['before its reads', (read) => (void read.get('a'), DONE), 'before its reads'],
])('a function that returns %s fails, and says so', async ([, wrong, words]) => {
  const { values, run, call, actionFailed, paths } = await node()
  await expect(values.transaction(wrong as never)).rejects.toMatchObject(mistake(words))
  run.mockImplementation(wrong)
  expect(await outcomeOf(call)).toBe('ACTION_FAILED')
  expect(actionFailed.mock.calls).toMatchObject([[{ error: mistake(words) }]])
  expect(await paths()).toEqual([])
})

test('a read that is open at the end of its function, or begins later, never settles', async () => {
  const { values, pass } = await node()
  const settled = vi.fn()
  let late!: Reads
  await outcomeOf(() =>
    values.transaction((read) => {
      late = read
      read.get('a').then(settled, settled)
      return DONE
    }),
  )
  for (const reading of [late.get('a'), late.list('a/*'), late.count('*a')])
    reading.then(settled, settled)
  await pass()
  expect(settled).not.toHaveBeenCalled()
})

test('a late read takes no turn', async () => {
  const { values, pass } = await node()
  let late!: Reads
  await values.transaction((read) => ((late = read), []))
  const second = gate()
  let runs = 0
  const holder = values.transaction(async (read) => {
    await read.get('a')
    await (++runs === 1 ? meanwhile(() => values.set('a', 1)) : second.opened)
    return []
  })
  await pass()
  void late.get('a')
  second.open()
  await holder
  expect(await values.transaction(async (read) => (await read.get('a'), DONE))).toHaveLength(1)
})

test.for<[string, () => unknown]>([
  ['returns writes', () => DONE],
  ['throws another error', () => Promise.reject(new Error('wrapped'))],
])('a refusal counts although the function catches it, and %s', async ([, after]) => {
  const { run, call, paths } = await node()
  run.mockImplementation((_read, _args, { refuse }) => {
    try {
      return refuse('taken')
    } catch {
      return after()
    }
  })
  await expect(call()).rejects.toMatchObject({ ...code('ACTION_REFUSED'), message: 'taken' })
  expect(await paths()).toEqual([])
})

test('a refusal or a write that nobody awaits does not end the process, but other errors do', async () => {
  const env = Object.assign(new VirtualEnv(), { containRejection })
  const { values, run, call, actionFailed } = await node({ env })
  const [late, other] = [gate(), new Error('of the application')]
  run.mockImplementationOnce(async (read, _args, { refuse }) => {
    void read.get('a').then(() => refuse('taken'))
    void Promise.reject(other)
    await read.list('a/*')
    return DONE
  })
  run.mockImplementationOnce(() => (void values.set('log', 1), DONE))
  run.mockImplementationOnce((_read, _args, { refuse }) => {
    void late.opened.then(() => refuse('taken'))
    return DONE
  })
  const fatal = await findFatalRejections(async () => {
    for (const outcome of ['ACTION_REFUSED', 'ACTION_FAILED', 'ok'])
      expect(await outcomeOf(call)).toBe(outcome)
    late.open()
  })
  expect(fatal).toEqual([other])
  expect(actionFailed.mock.lastCall).toMatchObject([{ error: mistake('after it had returned') }])
})

test('a read that fails while the function awaits another does not end the process', async () => {
  const env = Object.assign(new VirtualEnv(), { containRejection })
  const { run, call } = await node({ env })
  run.mockImplementation(async (read) => {
    for (const reading of [read.get('customers/'), read.get('items/')]) await reading
    return DONE
  })
  const fatal = await findFatalRejections(async () => {
    expect(await outcomeOf(call)).toBe('ACTION_FAILED')
  })
  expect(fatal).toEqual([])
})

test.for<[string, (values: ValueState) => Promise<unknown>, string]>([
  ['set', (values) => values.set('a', 2), 'return its writes'],
  ['push', (values) => values.push('b/*', 2), 'return its writes'],
  ['delete', (values) => values.delete('*'), 'return its writes'],
  ['batch', (values) => values.batch(DONE), 'return its writes'],
  ['transaction', (values) => values.transaction(() => DONE), 'return its writes'],
  ['call', (values) => values.push('other/*', {}), 'return its writes'],
  ['undo', (values) => values.undo('a', '0'.repeat(24)), 'return its writes'],
  ['clearHistory', (values) => values.clearHistory('a'), 'return its writes'],
  ['text.set', (values) => values.text.set('a', '2'), 'return its writes'],
  ['get', (values) => values.get('a'), "'read'"],
  ['list', (values) => values.list('*'), "'read'"],
  ['count', (values) => values.count('*'), "'read'"],
  ['keys', (values) => values.keys(), "'read'"],
  ['text.get', (values) => values.text.get('a'), "'read'"],
])("the state's %s fails a function, even if that catches it", async ([, use, words]) => {
  const { values, store, run, call } = await node()
  await values.set('a', 1)
  const { seq } = store
  async function decide(read: Reads) {
    await read.get('a')
    await use(values).catch(() => undefined)
    return DONE
  }
  await expect(values.transaction(decide)).rejects.toMatchObject(mistake(words))
  run.mockImplementationOnce(decide)
  expect([await outcomeOf(call), store.seq]).toEqual(['ACTION_FAILED', seq])
})

test('filters, afterWrite, other code and work that outlives a function may use the state', async () => {
  const [later, running] = [gate(), gate()]
  const uses: Promise<unknown>[] = []
  const use = (name: string) => {
    uses.push(values.get('a').then(() => values.set(`uses/${name}`, 1)))
    return uses.at(-1)!.then(() => undefined)
  }
  const filters = {
    guarded: { beforeRead: () => use('beforeRead') },
    'do/*': { afterWrite: () => use('afterWrite') },
  }
  const { values, run, call } = await node({ filters })
  const beside = values.transaction(() => running.opened.then(() => []))
  run.mockImplementation(async (read) => {
    await read.get('guarded')
    await meanwhile(() => use('other'))
    uses.push(later.opened.then(() => use('later')))
    return DONE
  })
  await call()
  later.open()
  await Promise.all(uses)
  running.open()
  await beside
  expect(await values.keys('uses/*')).toHaveLength(4)
})

/** Starts functions that each read 1,000 characters and then wait, at a node with room for two of them. */
async function crowded() {
  const made = await node({ maxFunctionCharacters: 2500 })
  await made.values.set('a/1', 'x'.repeat(900))
  const release = gate()
  const holding = { now: 0, most: 0, unwound: 0 }
  async function decide(read: Reads) {
    try {
      await read.list('a/*')
      holding.most = Math.max(holding.most, ++holding.now)
      await release.opened
      holding.now--
      return []
    } finally {
      holding.unwound++
    }
  }
  const start = (count: number) =>
    Promise.all(
      Array.from({ length: count }, () => outcomeOf(() => made.values.transaction(decide))),
    )
  return { ...made, decide, start, release, holding }
}

test('functions without room for their reads take turns, and small ones go on beside them', async () => {
  const { values, start, release, holding, pass } = await crowded()
  const outcomes = start(20)
  await pass()
  expect(holding).toEqual({ now: 3, most: 3, unwound: 17 })
  expect(await values.transaction(async (read) => (await read.get('b'), DONE))).toHaveLength(1)
  release.open()
  expect(await outcomes).toEqual(Array<string>(20).fill('ok'))
  expect(holding.most).toBe(3)
})

test("a wait for memory ends with 503, which keeps a device's call pending", async () => {
  const { start, release, run, decide, deliver, pass, actionFailed, holding } = await crowded()
  const holders = start(3)
  await pass()
  run.mockImplementation(decide)
  const waiting = [start(1), deliver('ada').catch((error: unknown) => error)]
  await pass(10_000)
  expect(await Promise.all(waiting)).toMatchObject([
    ['FUNCTIONS_BUSY'],
    { ...code('FUNCTIONS_BUSY'), status: 503 },
  ])
  expect(actionFailed).not.toHaveBeenCalled()
  release.open()
  await holders
  holding.most = 0
  expect(await start(4)).toEqual(['ok', 'ok', 'ok', 'ok'])
})

test('returned writes need room too', async () => {
  const { values, start, release, pass, paths } = await crowded()
  const holders = start(3)
  await pass()
  const large = values.transaction(() => [{ op: 'set', path: 'b', data: 'x'.repeat(900) }])
  await pass()
  expect(await paths()).toEqual(['a/1'])
  release.open()
  await Promise.all([holders, large])
  expect(await paths()).toContain('b')
})

test('four lists are read at a time', async () => {
  const slow = gate()
  const beforeRead = vi.fn(() => slow.opened)
  const { values, pass } = await node({ filters: { 'a/*': { beforeRead } } })
  const all = Array.from({ length: 9 }, () =>
    values.transaction(async (read) => (await read.list('a/*'), [])),
  )
  await pass()
  expect(beforeRead).toHaveBeenCalledTimes(4)
  slow.open()
  await Promise.all(all)
})

test('a call that runs out of time behind the lists of others gets 503, and lists that hang give way', async () => {
  const beforeRead = () => new Promise<void>(() => undefined)
  const { values, run, call, pass, actionFailed } = await node({
    filters: { 'slow/*': { beforeRead } },
  })
  for (let count = 0; count < 8; count++)
    void values.transaction(async (read) => (await read.list('slow/*'), []))
  await pass(1000)
  run.mockImplementation(async (read) => (await read.list('a/*'), DONE))
  const first = outcomeOf(call)
  await pass(11_000, 1000)
  const second = outcomeOf(call)
  await pass(9000, 1000)
  expect([await first, await second]).toEqual(['FUNCTIONS_BUSY', 'ok'])
  expect(actionFailed).not.toHaveBeenCalled()
})

test('the effects of a call are limited to the size of a batch, before all are printed', async () => {
  const { run, call, actionFailed } = await node({ maxDataCharacters: 1000 })
  const toJSON = vi.fn(() => 'x'.repeat(400))
  const copies = (length: number) =>
    Array.from({ length }, (_, n) => ({ op: 'set', path: `a/${n}`, data: { toJSON } }))
  run.mockReturnValueOnce(copies(900)).mockReturnValueOnce(copies(2))
  expect(await outcomeOf(call)).toBe('ACTION_FAILED')
  expect(actionFailed.mock.calls).toMatchObject([[{ error: mistake('1000 characters') }]])
  expect(toJSON.mock.calls.length).toBeLessThan(10)
  expect(await outcomeOf(call)).toBe('ok')
})

async function afterTimeout() {
  const made = await node()
  const { run, deliver, pass, env } = made
  run.mockImplementation(() => new Promise(() => undefined))
  const hung = deliver('ada')
  await pass(10_000)
  expect(await hung).toMatchObject([code('ACTION_FAILED')])
  run.mockImplementation(() => new Promise((resolve) => env.setTimer(600, () => resolve([]))))
  /** Resolves to true if a call whose function takes 0.6 s succeeds. */
  async function hasTime(call = () => deliver('ada')) {
    const delivering = call()
    await pass(700, 100)
    return (await delivering)[0] === 'written'
  }
  return { ...made, hasTime }
}

test("after a time-out, that user's offline calls of the action get 0.5 s for five minutes", async () => {
  const { hasTime, deliver, pass } = await afterTimeout()
  expect(await hasTime()).toBe(false)
  expect(await hasTime(() => deliver('bob'))).toBe(true)
  expect(await hasTime(() => deliver('ada', 'other'))).toBe(true)
  await pass(290_000)
  expect(await hasTime()).toBe(false)
  await pass(10_000)
  expect(await hasTime()).toBe(true)
})

test('a direct call has its full time after a time-out, and its success ends the short limit', async () => {
  const { hasTime, state, pass } = await afterTimeout()
  const by = { name: 'ada', authenticated: true, may: () => true }
  const direct = state.perform({ op: 'push', path: 'do/*', data: '{}', by })
  await pass(700, 100)
  await direct
  expect(await hasTime()).toBe(true)
})

test.for([
  ['1234567890123456789', 'CALL_MISTAKEN'],
  ['-9007199254740993', 'CALL_MISTAKEN'],
  ['2.3333333333333333', 'ok'],
  ['1e400', 'CALL_MISTAKEN'],
  ['"1234567890123456789"', 'ok'],
  ['"\\" 1234567890123456789"', 'ok'],
  ['9007199254740992', 'ok'],
  ['0.30000000000000004', 'ok'],
  ['0.10000000000000001', 'ok'],
  ['1.500000000000000000', 'ok'],
])('the argument %s gives %s', async ([number, outcome]) => {
  const { state } = await node()
  expect(await outcomeOf(() => state.push('do/*', `{"n":${number}}`))).toBe(outcome)
})

interface Task {
  order: number
  status?: string
}

async function withLongNumber(write: (task: Task) => ValueWrite) {
  const { state, values } = await node()
  await state.set('tasks/1', '{"order":1234567890123456789}')
  const outcome = await outcomeOf(() =>
    values.transaction(async (read) => {
      const [task] = await read.list<Task>('tasks/*')
      return [write(task!.data), { op: 'delete', path: 'tasks/1' }]
    }),
  )
  return [outcome, (await state.list('*/*')).map(({ path, data }) => `${path} ${data}`)]
}

test.for<[(task: Task) => unknown, string]>([
  [(task) => task, '{"order":1234567890123456789}'],
  [
    (task) => Object.assign(task, { status: 'old' }),
    '{"order":1234567890123456789,"status":"old"}',
  ],
  [() => ({ order: 7 }), '{"order":7}'],
])('the data of a read keeps its digits in a write: %#', async ([change, text]) => {
  expect(
    await withLongNumber((task) => ({ op: 'set', path: 'archive/1', data: change(task) })),
  ).toEqual(['ok', [`archive/1 ${text}`]])
})

test.for<[string, (task: Task) => ValueWrite]>([
  ['a copy', (task) => ({ op: 'set', path: 'archive/1', data: { ...task } })],
  ['a string', ({ order }) => ({ op: 'push', path: 'archive/*', data: `No. ${order}` })],
  ['a BigInt', ({ order }) => ({ op: 'push', path: 'archive/*', data: `${BigInt(order)}` })],
  ['a path', ({ order }) => ({ op: 'set', path: `archive/${order}`, data: 1 })],
  ['a condition', ({ order }) => ({ op: 'delete', path: 'lines/*', where: { order } })],
])('a rounded number in %s fails the function', async ([, write]) => {
  expect(await withLongNumber(write)).toEqual([
    'CALL_MISTAKEN',
    ['tasks/1 {"order":1234567890123456789}'],
  ])
})

test('entries with consecutive long ids can be moved, though one id is the rounded form of another', async () => {
  const { state, values } = await node()
  const ids = ['9007199254740992', '9007199254740993']
  for (const id of ids) await state.set(`tasks/${id}`, `{"order":${id}}`)
  const move = (name: (task: { index: string; data: Task }) => unknown) =>
    outcomeOf(() =>
      values.transaction(async (read) =>
        (await read.list<Task>('tasks/*')).flatMap((task): ValueWrite[] => [
          { op: 'set', path: `archive/${String(name(task))}`, data: task.data },
          { op: 'delete', path: task.path },
        ]),
      ),
    )
  expect(await move(({ data }) => data.order)).toBe('CALL_MISTAKEN')
  expect(await move(({ index }) => index)).toBe('ok')
  expect((await state.list('*/*')).map(({ path, data }) => `${path} ${data}`)).toEqual(
    ids.map((id) => `archive/${id} {"order":${id}}`),
  )
})

test("an action's schema is awaited, within the time of the call", async () => {
  const validate = vi.fn<(value: unknown) => Promise<object>>()
  const { run, call, pass } = await node({}, { '~standard': { vendor: 'test', validate } })
  validate.mockResolvedValueOnce({ value: { seats: 1 } })
  await call()
  expect(run.mock.calls[0]![1]).toEqual({ seats: 1 })
  validate.mockResolvedValueOnce({ issues: [{ message: 'is missing', path: ['title'] }] })
  await expect(call()).rejects.toMatchObject({ issues: [{ path: ['title'] }] })
  validate.mockRejectedValueOnce(new Error('no URL'))
  expect(await outcomeOf(call)).toBe('SCHEMA_VIOLATED')
  const late = gate()
  validate.mockReturnValueOnce(late.opened.then(() => ({ value: {} })))
  const hung = outcomeOf(call)
  await pass(10_000)
  late.open()
  await pass()
  expect([await hung, run.mock.calls.length]).toEqual(['ACTION_FAILED', 1])
})
