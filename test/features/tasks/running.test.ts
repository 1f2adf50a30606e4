import { expect, test, vi } from 'vitest'
import { type AnyTask, createServer } from '../../../src/index.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { controlledEffect, DAY, HOUR, openNode, provider } from './scene.ts'

const book: AnyTask['run'] = (_read, _data, { outcome }) => [
  { op: 'push', path: 'receipts/*', data: (outcome as unknown) ?? null },
]

test('a task runs at its time with its own data, and ends with the writes of its run', async () => {
  const { effect, tries } = provider()
  const node = await openNode({ tasks: { 'mails/*': { effect, run: book } } })
  const dueAt = node.now() + HOUR
  await node.state.set('mails/1', { dueAt, to: 'ada' })
  await node.step(HOUR - 1)
  expect(tries).toEqual([])
  await node.step(1)
  expect(tries).toMatchObject([{ path: 'mails/1', attempt: 1, dueAt, now: dueAt }])
  expect(tries[0]!.data).toEqual({ dueAt, to: 'ada' })
  expect(await node.state.keys('mails/*')).toEqual([])
  expect(await node.state.list('receipts/*')).toMatchObject([{ data: { receipt: 1 } }])
})

test('a timer begins a task, also within 10 s of a jump of the clock', async () => {
  const { effect, tries } = provider()
  const node = await openNode({ tasks: { 'mails/*': { effect } } })
  await node.state.set('mails/soon', { dueAt: node.now() + 3000 })
  await node.state.set('mails/later', { dueAt: node.now() + DAY })
  await node.step(0)
  node.clock.advance(3000)
  await expect.poll(() => tries.length).toBe(1)
  await node.step(0)
  node.clock.stepClock(DAY)
  node.clock.advance(10_000)
  await expect.poll(() => tries.length).toBe(2)
})

test('a test drives the tasks of a node by a plain VirtualEnv', async () => {
  const env = new VirtualEnv()
  const { effect, tries } = provider()
  const server = await createServer({ memory: true, port: 0, tasks: { 'a/*': { effect } } }, env)
  await expect(server.runDueTasks()).rejects.toMatchObject({ code: 'SKERRY_NOT_READY' })
  await server.listen()
  await server.state.set('a/1', { dueAt: Number(env.now() / 1_000_000n) + DAY })
  env.stepClock(DAY)
  await server.runDueTasks()
  await server.close()
  expect(tries).toHaveLength(1)
})

test('a failure is retried under one key after doubling pauses, and given up after eight hours', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openNode({ tasks: { 'mails/*': { effect: mail.effect } } })
  await node.state.set('mails/1', { dueAt: 0 })
  await node.step(0)
  const pauses: number[] = []
  for (let task = await node.dataAt('mails/1'); task!.dueAt; task = await node.dataAt('mails/1')) {
    pauses.push((task!.dueAt - node.now()) / 1000)
    await node.step(task!.dueAt - node.now())
  }
  const doubling = Array.from({ length: 12 }, (_, at) => 2 ** at)
  const spans = [...doubling, ...Array<number>(7).fill(3600)]
  expect(pauses).toHaveLength(spans.length)
  for (const [at, span] of spans.entries()) {
    expect(pauses[at]).toBeLessThanOrEqual(span)
    expect(pauses[at]).toBeGreaterThan(Math.max(span / 2, span - 300))
  }
  expect(mail.keys().size).toBe(1)
  expect(new Set(mail.tries.map(({ dueAt }) => dueAt)).size).toBe(1)
  expect(await node.dataAt('mails/1')).toMatchObject({ dueAt: null, tries: 20 })
  expect(JSON.stringify(await node.dataAt('mails/1'))).not.toContain('down')
  expect(node.errors()).toHaveLength(20)
})

test('a patch keeps the key of a task, and a set makes a new task', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openNode({ tasks: { 'mails/*': { effect: mail.effect } } })
  await node.state.set('mails/1', { dueAt: 0, to: 'ada' })
  await node.step(0)
  await node.state.patch('mails/1', { dueAt: 0, to: 'bob' })
  await node.step(0)
  expect(mail.keys().size).toBe(1)
  await node.state.set('mails/1', { ...(await node.dataAt('mails/1')), dueAt: 0 })
  await node.step(0)
  expect(mail.tries.map(({ attempt }) => attempt)).toEqual([1, 2, 1])
  expect(mail.keys().size).toBe(2)
})

test('a patch moves a task only before its first try', async () => {
  const { effect, next } = controlledEffect()
  const node = await openNode({ tasks: { 'mails/*': { effect } } })
  await node.state.set('mails/1', { dueAt: node.now() + DAY })
  await node.state.patch('mails/1', { dueAt: node.now() - 1 })
  const running = await next()
  expect(running.dueAt).toBe(node.now() - 1)
  await expect(node.state.patch('mails/1', { dueAt: node.now() + DAY })).rejects.toThrow('set it')
  running.resolve(undefined)
})

test('tasks without a time begin in the order of their writes, whatever their paths', async () => {
  const { effect, tries } = provider()
  const order = Array.from({ length: 12 }, (_, n) => n)
  const run = () => order.map((n) => ({ op: 'push', path: 'mails/*', data: { dueAt: 0, n } }))
  const tasks = { 'mails/*': { effect, concurrency: 1 } }
  const node = await openNode({ tasks, actions: { 'send/*': { run } } })
  await node.state.push('send/*', {})
  await node.step(0)
  expect(tries.map(({ data }) => data['n'])).toEqual(order)
})

test('a reminder that a backlog sets and then cancels never runs, although its time has passed', async () => {
  const { effect, tries } = provider()
  const run = (_read: unknown, write: object) => [write]
  const node = await openNode({ tasks: { 'mails/*': { effect } }, actions: { 'do/*': { run } } })
  let stamp = node.server.store.time()
  const dueAt = node.now() + HOUR
  node.clock.stepClock(DAY)
  for (const write of [
    { op: 'set', path: 'mails/cancelled', data: { dueAt } },
    { op: 'set', path: 'mails/stays', data: { dueAt } },
    { op: 'set', path: 'mails/now', data: { dueAt: 0 } },
    { op: 'delete', path: 'mails/cancelled' },
  ]) {
    const call = { kind: 'set', path: `do/${++stamp}`, data: JSON.stringify(write), stamp } as const
    await node.state.text.deliver('c'.repeat(32), [call])
    await node.step(0)
  }
  expect(tries).toMatchObject([{ path: 'mails/now' }])
  await node.step(30_000)
  expect(tries).toMatchObject([{ path: 'mails/now' }, { path: 'mails/stays', dueAt }])
})

test('an effect that returns writes without a run fails, and is not repeated', async () => {
  const effect = vi.fn(() => [{ op: 'set', path: 'notes/1', data: 1 }])
  const node = await openNode({ tasks: { 'mails/*': { effect } } })
  await node.state.set('mails/1', { dueAt: 0 })
  await node.step(0)
  await node.step(1000)
  expect((await node.ask('task', 'list')).stdout).toContain("return them from 'run'")
  expect(effect).toHaveBeenCalledOnce()
})

test('a task is held by dueAt null, also in a patch that comes during a try', async () => {
  const { effect, next, tries } = controlledEffect()
  const node = await openNode({ tasks: { 'mails/*': { effect } } })
  await node.state.set('mails/held', { dueAt: null })
  await node.state.set('mails/1', { dueAt: 0 })
  const first = await next()
  await node.state.patch('mails/1', { dueAt: null })
  first.reject(new Error('down'))
  await node.step(DAY)
  expect(tries).toHaveLength(1)
  expect(await node.dataAt('mails/1')).toMatchObject({ dueAt: null, tries: 1 })
})

test('a run that fails is retried with the outcome, without a second effect', async () => {
  const { effect, tries } = provider()
  const run: AnyTask['run'] = (_read, _data, { outcome }) => [
    { op: 'patch', path: 'orders/1', data: outcome as unknown },
  ]
  const node = await openNode({ tasks: { 'charges/*': { effect, run } } })
  await node.state.set('charges/1', { dueAt: 0 })
  await node.step(0)
  await node.state.set('orders/1', {})
  await node.step(1000)
  expect(tries).toHaveLength(1)
  expect(await node.dataAt('orders/1')).toEqual({ receipt: 1 })
})

test('the outcome of an effect is stored although its task is cancelled or replaced meanwhile', async () => {
  const { effect, next } = controlledEffect()
  const run: AnyTask['run'] = (_read, _data, { outcome, path, now }) => [
    { op: 'set', path: `receipts/${outcome}`, data: {} },
    { op: 'set', path, data: { dueAt: now + DAY, isNextMonth: true } },
  ]
  const node = await openNode({ tasks: { 'charges/*': { effect, run } } })
  await node.state.set('charges/1', { dueAt: 0 })
  const cancelled = await next()
  await node.state.delete('charges/1')
  cancelled.resolve('a')
  await node.step(0)
  expect(await node.state.keys()).toEqual(['receipts/a'])

  await node.state.set('charges/1', { dueAt: 0 })
  const replaced = await next(2)
  await node.state.set('charges/1', { dueAt: null, isReplacement: true })
  replaced.resolve('b')
  await node.step(0)
  expect(await node.state.keys('receipts/*')).toHaveLength(2)
  expect(await node.dataAt('charges/1')).toMatchObject({ isReplacement: true })
})

test('the end of an effect without a run leaves the task that has replaced it', async () => {
  const { effect, next } = controlledEffect()
  const node = await openNode({ tasks: { 'mails/*': { effect } } })
  await node.state.set('mails/1', { dueAt: 0 })
  const first = await next()
  await node.state.set('mails/1', { dueAt: node.now() + DAY })
  first.resolve(undefined)
  await node.step(0)
  expect(await node.dataAt('mails/1')).toMatchObject({ dueAt: node.now() + DAY })
})

test('without an effect, a cancel during the run wins', async () => {
  const { effect: wait, next } = controlledEffect()
  const run: AnyTask['run'] = async (...given) => (await wait(...given), book(...given))
  const node = await openNode({ tasks: { 'notes/*': { run } } })
  await node.state.set('notes/1', { dueAt: 0 })
  const running = await next()
  await node.state.delete('notes/1')
  running.resolve(undefined)
  await node.step(0)
  expect(await node.state.keys()).toEqual([])
})

test('a run goes on by setting its own path, and is told not to patch it', async () => {
  const run: AnyTask['run'] = (
    _read,
    { page, op = 'set' }: { page: number; op?: string },
    { path },
  ) => [
    { op: 'set', path: `pages/${page}`, data: {} },
    ...(page < 3 ? [{ op, path, data: { dueAt: 0, page: page + 1 } }] : []),
  ]
  const node = await openNode({ tasks: { 'exports/*': { run } } })
  await node.state.set('exports/1', { dueAt: 0, page: 1 })
  await node.step(0)
  expect(await node.state.keys()).toEqual(['pages/1', 'pages/2', 'pages/3'])
  await node.state.set('exports/2', { dueAt: 0, page: 1, op: 'patch' })
  await node.step(0)
  expect(String((node.errors()[0]![2] as { err: Error }).err)).toContain('set its path')
})

test('an effect may use server.state, while a run may not, nor delete by a glob', async () => {
  const write = (_read: unknown, { to }: { to: string }) => node.state.set(to, {})
  const node: Awaited<ReturnType<typeof openNode>> = await openNode({
    tasks: {
      'effects/*': { effect: write },
      'runs/*': { run: async (read, data: { to: string }) => (await write(read, data), []) },
      'sweeps/*': { run: () => [{ op: 'delete', path: 'by/*' }] },
    },
  })
  await node.state.set('effects/1', { dueAt: 0, to: 'by/effect' })
  await node.step(0)
  await node.state.set('runs/1', { dueAt: 0, to: 'by/run' })
  await node.state.set('sweeps/1', { dueAt: 0 })
  await node.step(0)
  expect(await node.state.keys('by/*')).toEqual(['by/effect'])
  expect(node.errors()).toHaveLength(2)
})

test('no more tasks run at a time than concurrency allows, the oldest first', async () => {
  const { effect, next, tries } = controlledEffect()
  const node = await openNode({ tasks: { 'mails/*': { effect, concurrency: 2 } } })
  const set = (id: string, dueAt: number) =>
    ({ op: 'set', path: `mails/${id}`, data: { dueAt } }) as const
  await node.state.batch([set('a', 0), set('b', node.now() - 1), set('c', node.now() - 2)])
  await next(2)
  expect(tries.map(({ path }) => path).sort()).toEqual(['mails/b', 'mails/c'])
  expect(await node.dataAt('mails/a')).not.toHaveProperty('tries')
  tries[0]!.resolve(undefined)
  await next(3)
  for (const each of tries) each.resolve(undefined)
})

test('a try is aborted at its time limit, and its late outcome spares the next effect', async () => {
  const { effect, next, tries } = controlledEffect()
  const node = await openNode({ tasks: { 'charges/*': { effect, run: book, timeoutMs: 5000 } } })
  await node.state.set('charges/1', { dueAt: 0 })
  const slow = await next()
  node.clock.advance(5000)
  expect(slow.signal.aborted).toBe(true)
  await node.step(0)
  const postponed = await node.dataAt('charges/1')
  expect(postponed).toMatchObject({ tries: 1 })
  expect(postponed!.dueAt).toBeGreaterThan(node.now() + 500)
  slow.resolve('late')
  await node.step(1000)
  expect(tries).toHaveLength(1)
  expect(await node.state.list('receipts/*')).toMatchObject([{ data: 'late' }])
})

test('a run that hangs ends at the time limit, and commits nothing later', async () => {
  const { effect: wait, next } = controlledEffect()
  const run: AnyTask['run'] = async (...given) => (await wait(...given), book(...given))
  const node = await openNode({ tasks: { 'notes/*': { run, attempts: 1 } } })
  await node.state.set('notes/1', { dueAt: 0 })
  const hanging = await next()
  node.clock.advance(60_000)
  await node.step(0)
  hanging.resolve(undefined)
  await node.step(0)
  expect(await node.state.keys()).toEqual(['notes/1'])
})

test('a shutdown waits 10 s for its tries, and the next start repeats the aborted one', async () => {
  const { effect, next, tries } = controlledEffect()
  const options = { memory: false, data: scratchDir(), tasks: { 'm/*': { effect, run: book } } }
  const node = await openNode(options)
  await node.state.set('m/quick', { dueAt: 0 })
  const quick = await next()
  await node.state.set('m/slow', { dueAt: 0 })
  const slow = await next(2)
  const closed = node.server.close()
  await expect.poll(() => node.server.app.server.listening).toBe(false)
  await node.state.set('m/new', { dueAt: node.now() + 2000 })
  node.clock.advance(9999)
  quick.resolve('quick')
  await expect.poll(() => node.state.keys('receipts/*')).toHaveLength(1)
  expect(slow.signal.aborted).toBe(false)
  node.clock.advance(1)
  await closed
  expect(tries).toHaveLength(2)

  node.clock.stepClock(1000)
  await openNode(options, node.clock)
  await next(4)
  expect(tries.findLast(({ path }) => path === 'm/slow')).toMatchObject({ key: slow.key })
  for (const each of tries) each.resolve(undefined)
})

test('a due task reads as many entries beside 2,000 waiting ones as beside 20', async () => {
  const { effect, tries } = provider()
  const node = await openNode({ tasks: { 'mails/*': { effect } } })
  async function countReads(from: number, to: number): Promise<number> {
    for (let first = from; first < to; first += 20)
      await node.state.batch(
        Array.from({ length: 20 }, (_, n) => ({
          op: 'set',
          path: `mails/later${first + n}`,
          data: { dueAt: node.now() + DAY },
        })),
      )
    await node.step(0)
    const read = vi.spyOn(node.server.store, 'read')
    const visit = vi.spyOn(node.server.store, 'visit')
    await node.state.set('mails/due', { dueAt: 0 })
    await node.step(0)
    await node.ask('task', 'list')
    expect(visit).not.toHaveBeenCalled()
    const { length } = read.mock.calls
    for (const spy of [read, visit]) spy.mockRestore()
    return length
  }
  const few = await countReads(0, 20)
  expect(few).toBeGreaterThan(0)
  expect(await countReads(20, 2000)).toBe(few)
  expect(tries).toHaveLength(2)
})
