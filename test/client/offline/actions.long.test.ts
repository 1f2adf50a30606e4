import { pino } from 'pino'
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { z } from 'zod'
import { type Client, runAction } from '../../../src/client.ts'
import type { ServerOptions } from '../../../src/index.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { releasedBuild, releasedClient } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { EVERY_VERB, LoneNode, said } from '../../server/devices/recovery/scene.ts'
import { runningNode } from '../../server/running.ts'
import { Quota } from './quota.ts'
import { tablet } from './tablet.ts'
import {
  action,
  book,
  pay,
  keep,
  CLERK,
  optionsOf,
  cinema,
  shownBy,
  refusedOf,
} from './actions-scene.ts'

test('an action is checked against its schema and the paths', () => {
  const schema = z.object({ seat: z.string() })
  action({
    schema,
    async run(read, args) {
      expectTypeOf(args).toEqualTypeOf<{ seat: string }>()
      expectTypeOf((await read.get('stock/tickets'))!.data).toEqualTypeOf<{ left: number }>()
      // @ts-expect-error a misspelt glob
      await read.list('seat/*')
      // @ts-expect-error a misspelt field
      await read.list('seats/*', { where: { bye: 'ada' } })
      return (await read.list('seats/*')).map(({ path }) => ({ op: 'delete', path }))
    },
  })
  // @ts-expect-error a misspelt path
  action({ schema, run: () => [{ op: 'set', path: 'seat/1', data: { by: '' } }] })
  // @ts-expect-error data of another type
  action({ schema, run: () => [{ op: 'set', path: 'seats/1', data: { by: 1 } }] })
  // @ts-expect-error arguments of another type
  expectTypeOf((client: Client) => runAction(client, 'book/*', book, { seat: 1 })).toBeFunction()
})

test('arguments that JSON would change are refused, as in any write', async () => {
  const run = vi.fn(() => [])
  const { node, ada, bob } = await cinema({ actions: { 'book/*': { run } } })
  for (const client of [bob, await ada.visit(node)])
    for (const price of [NaN, 1n, new Map([[1, 2]])])
      await expect(runAction(client, 'book/*', { run }, { price })).rejects.toMatchObject({
        code: 'SKERRY_VALUE_INVALID',
      })
  expect(run).not.toHaveBeenCalled()
})

test('a call that the device refuses is not sent, and one that it lacks the data for has no guess', async () => {
  const { node, ada } = await cinema()
  const client = await ada.start()
  await runAction(client, 'book/*', book, { seat: 'a' })
  await expect(runAction(client, 'book/*', book, { seat: 'a' })).rejects.toThrow('a is taken')
  await expect(runAction(client, 'book/*', book, {} as never)).rejects.toThrow(
    "the action's schema",
  )
  expect([client.sync.state.pending, await shownBy(client)]).toEqual([
    1,
    { a: { by: 'ada' }, left: 9 },
  ])

  await node.state.set('seats/b', { by: 'bob' })
  const empty = tablet({ token: tokenOf('ada') })
  expect(
    await runAction(await empty.start(), 'pay/*', pay, { seat: 'b', isPaid: true }),
  ).toMatchObject({
    outcome: 'pending',
  })
  await empty.visit(node)
  expect((await node.state.get('seats/b'))!.data).toEqual({ by: 'bob', isPaid: true })
})

test('a creation and a patch that share the error of a call are not sent as one write without it', async () => {
  const run = () => [{ op: 'delete', path: 'seats/a' }] as const
  const { node } = await cinema({ actions: { 'book/*': { run, schema: { type: 'string' } } } })
  const boss = tablet({ keep, token: tokenOf('boss') })
  await boss.visit(node)
  let client = await boss.start()
  await runAction(client, 'book/*', { run }, 1)
  await client.set('seats/a', { by: 'boss' })
  await client.patch('seats/a', { note: 'late' })
  client = await boss.visit(node)
  await expect(client.patch('seats/a', { note: 'later' })).rejects.toMatchObject({ held: true })
  await client.sync.caughtUp()
  expect(await node.state.get('seats/a')).toBeNull()
  expect(client.sync.state.refused.map(({ error }) => error.code)).toEqual(
    Array(4).fill('SKERRY_SCHEMA_VIOLATED'),
  )
})

test('a node without a logger warns of the cause of a failed action, and its caller is not told', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const run = () => Promise.reject(new TypeError('a bug'))
  const { bob } = await cinema({ actions: { 'book/*': { run } } })
  await expect(runAction(bob, 'book/*', book, { seat: 'a' })).rejects.toThrow(
    /^(?!.*a bug).*has failed/,
  )
  expect(warn).toHaveBeenCalledWith(
    expect.stringMatching(/^an action failed at "book\/\*": TypeError: a bug\n +at /),
    { code: 'SKERRY_WARNING' },
  )
})

test('neither the user nor the operator is told to repeat a failed call that the device retries', async () => {
  const run = () => Promise.reject(new Error('a bug'))
  const logger = pino({ level: 'silent' })
  const { node, ada } = await cinema({ actions: { 'book/*': { run } }, logger })
  await runAction(await ada.start(), 'book/*', book, { seat: 'a' })
  const { sync } = await ada.visit(node)
  await expect.poll(() => sync.state.refused[0]?.error.message).toContain('retries it by itself')
  await expect
    .poll(
      () => node.status().fleet[0]!.findings!.find(({ kind }) => kind === 'refused-writes')?.advice,
    )
    .toContain('neither repeat nor discard')
})

test.each(['fixed', 'dismissed'])(
  'writes that build on a failing call wait until it is %s',
  async (end) => {
    const run = vi.fn(book.run).mockRejectedValue(new Error('a bug'))
    const { node, ada, bob } = await cinema({ actions: { 'book/*': { run }, 'pay/*': pay } })
    let client = await ada.start()
    await runAction(client, 'book/*', book, { seat: 'a' })
    await client.patch('seats/a', { note: 'of Ada' })
    await client.set('notes/1', 'goes on')
    client = await ada.visit(node)
    await expect(
      runAction(client, 'pay/*', pay, { seat: 'a', isPaid: true }),
    ).rejects.toMatchObject({
      code: 'SKERRY_ACTION_FAILED',
      held: true,
    })
    expect(await node.state.keys()).toEqual(['notes/1', 'stock/tickets'])
    if (end === 'dismissed') await client.sync.dismiss('book/*', 'refused')
    await client.close()
    run.mockImplementation(book.run)
    if (end === 'dismissed') await runAction(bob, 'book/*', book, { seat: 'a' })
    client = await ada.visit(node)
    // The call of `pay` has failed, and so stays held.
    expect([(await node.state.get('seats/a'))!.data, refusedOf(client).length]).toEqual(
      end === 'fixed' ? [{ by: 'ada', note: 'of Ada' }, 1] : [{ by: 'bob' }, 2],
    )
  },
)

test('a call that has failed leaves no guess, so the user can make it again', async () => {
  const run = vi.fn(book.run).mockRejectedValueOnce(new Error('a bug'))
  const logger = pino({ level: 'silent' })
  const { node, ada } = await cinema({ actions: { 'book/*': { run } }, logger })
  const client = await ada.visit(node)
  await expect(runAction(client, 'book/*', book, { seat: 'a' })).rejects.toMatchObject({
    held: true,
  })
  expect(await shownBy(client)).toEqual({ left: 10 })
  await runAction(client, 'book/*', book, { seat: 'a' })
  expect(await shownBy(node.state)).toEqual({ a: { by: 'ada' }, left: 9 })
})

test.each([
  ['refused', 'kept', 2],
  ['failed', 'dismissed', 1],
  ['failed', 'kept', 0],
])(
  'a new token of the device repeats no refusal, and no write without its call: %s, %s',
  async (answer, call, refused) => {
    const run = vi.fn(book.run).mockImplementation((_read, _args, { refuse }) => {
      throw answer === 'refused' ? refuse('not today') : new Error('a bug')
    })
    const node = await runningNode(await optionsOf({ actions: { 'book/*': { run } } }))
    await node.state.set('stock/tickets', { left: 10 })
    const till = tablet({ keep, device: true, token: tokenOf('ada') })
    await till.visit(node)
    let client = await till.start()
    await runAction(client, 'book/*', book, { seat: 'a' })
    await client.patch('seats/a', { note: 'of Ada' })
    client = await till.visit(node)
    if (call === 'dismissed') await client.sync.dismiss('book/*', 'refused')
    await client.close()
    run.mockImplementation(book.run)
    client = await till.visit(node, { token: tokenOf('bob') })
    expect(client.sync.state.refused.map(({ error }) => error.code)).toEqual(
      Array(refused).fill(`SKERRY_ACTION_${answer.toUpperCase()}`),
    )
    expect((await node.state.get('seats/a'))?.data).toEqual(
      refused ? undefined : { by: 'bob', note: 'of Ada' },
    )
  },
)

test('a full device removes the calls that have run', async () => {
  const [{ node }, quota] = [await cinema(), new Quota(Infinity)]
  const device = tablet({ keep, storage: quota.storage, token: tokenOf('ada') })
  await device.visit(node)
  const offline = await device.start()
  await runAction(offline, 'book/*', book, { seat: 'a' })
  await runAction(offline, 'pay/*', pay, { seat: 'a', isPaid: true })
  await offline.close()
  quota.bytes = 0
  await device.start(node)
  await expect.poll(() => shownBy(node.state)).toEqual({ a: { by: 'ada', isPaid: true }, left: 9 })
  await expect.poll(() => quota.rows.filter((row) => row.startsWith('["outbox"'))).toEqual([])
})

test.each([
  ['seats/*', 'by'],
  ['book/*', 'seat'],
])('a unique field of %s refuses a call for good', async (glob, field) => {
  const run = (_read: unknown, _args: unknown, { principal }: { principal?: string | undefined }) =>
    [{ op: 'push', path: 'seats/*', data: { by: principal } }] as const
  const { node, bob } = await cinema({
    actions: { 'book/*': { run } },
    unique: { [glob]: [field] },
  })
  const call = () => runAction(bob, 'book/*', { run }, { seat: 'a' })
  await call()
  await expect(call()).rejects.toMatchObject({ code: 'SKERRY_ACTION_REFUSED' })
  expect(await node.state.keys('seats/*')).toHaveLength(1)
})

test('the operator hears of refused writes, but not of the refusal of an action', async () => {
  const { node, ada, bob } = await cinema()
  const client = await ada.start()
  await runAction(client, 'book/*', book, { seat: 'a' })
  await client.set('wages/1', 1)
  await runAction(bob, 'book/*', book, { seat: 'a' })
  expect(refusedOf(await ada.visit(node))).toHaveLength(2)
  await expect
    .poll(() => node.status().fleet[0]!.findings?.map(({ says }) => says))
    .toEqual([expect.stringMatching(/^1 write .* at wages\/1/)])
})

test('a linked node of 0.9.0 gets the effects of a call, and the writes above them', async () => {
  const node = await runningNode({ actions: { 'book/*': book, 'pay/*': pay } })
  await node.state.set('stock/tickets', { left: 10 })
  const old = await (
    await releasedBuild('c1dcbf44')
  ).createServer({ port: 0, memory: true, leader: node.url })
  onTestFinished(() => old.close())
  await old.listen()
  const device = tablet({ keep })
  await device.visit(node)
  const client = await device.start()
  await runAction(client, 'book/*', book, { seat: 'a' })
  await runAction(client, 'pay/*', pay, { seat: 'a', isPaid: true })
  await client.patch('seats/a', { by: 'kim' })
  await device.visit(node)
  const expected = { a: { by: 'kim', isPaid: true }, left: 9 }
  await expect.poll(() => shownBy(old.state)).toEqual(expected)
  await old.state.add('stock/tickets', { left: 5 })
  await expect.poll(() => shownBy(node.state)).toEqual({ ...expected, left: 14 })
})

test('a tab of 0.9.0 delivers a call once, and drops its guess', async () => {
  const { node, ada } = await cinema()
  const client = await ada.start()
  await runAction(client, 'book/*', book, { seat: 'a' })
  await client.close()
  const options = {
    WebSocket,
    keep,
    offline: 'app',
    token: tokenOf('ada'),
    directory: ada.directory,
  }
  const old = (await releasedClient('c1dcbf44')).connect(node.url, options)
  await old.sync.caughtUp()
  for (const reader of [node.state, old])
    await expect.poll(() => shownBy(reader)).toEqual({ a: { by: 'ada' }, left: 9 })
  await old.close()
})

test('a dry run shows the values that the operator is asked to trust', async () => {
  const node = await LoneNode.open(await optionsOf())
  await node.state.set('stock/tickets', { left: 10 })
  const device = tablet({ keep, token: tokenOf('ada') })
  await runAction(await device.visit(node), 'book/*', book, { seat: 'a' })
  await device.visit(node)
  await node.startEmpty()
  await device.visit(node)
  const values = /^skipped\tseats\/a\t.*\n\tnode: no entry\n\tdevice: \{"by":"ada"\}$/m
  expect(await node.recover('--dry-run')).toMatchObject(said(0, values))
})

test('a call that fails while the app has paused its action for a recovery is judged afterwards', async () => {
  let isPaused = false
  const pausable: typeof book = {
    ...book,
    run(...given) {
      if (isPaused) throw new Error('paused')
      return book.run(...given)
    },
  }
  const tokenFile = await tokenFileOf({ boss: EVERY_VERB, ada: CLERK, bob: CLERK })
  const node = await LoneNode.open({
    tokenFile,
    actions: { 'book/*': pausable },
    pauseActions: false,
  })
  await node.state.set('stock/tickets', { left: 10 })
  const ada = tablet({ keep, token: tokenOf('ada') })
  await runAction(await ada.visit(node), 'book/*', book, { seat: 'a' })
  await ada.visit(node)
  isPaused = true
  await node.startEmpty()
  await ada.visit(node)
  const bob = await tablet({ keep, token: tokenOf('bob') }).visit(node)
  await expect(runAction(bob, 'book/*', book, { seat: 'a' })).rejects.toMatchObject({ held: true })
  await node.recover('--trust', 'ada')
  isPaused = false
  await bob.sync.retry()
  await expect
    .poll(() => bob.sync.state.refused)
    .toMatchObject([{ error: { code: 'SKERRY_ACTION_REFUSED', message: 'a is taken' } }])
  expect(await shownBy(node.state)).toEqual({ a: { by: 'ada' }, left: 9 })
})

test('a node with actions warns if it takes the writes of a leader', async () => {
  const leader = await runningNode()
  const warnings = async (options: ServerOptions) => {
    const lines: string[] = []
    const logger = pino({ level: 'warn' }, { write: (line) => void lines.push(line) })
    await runningNode({ actions: { 'book/*': book }, logger, ...options })
    return lines.filter((line) => line.includes('hold only on this node')).length
  }
  const pushing = { leader: leader.url, keys: [{ path: 'seats/*', direction: 'push' }] } as const
  expect([
    await warnings({}),
    await warnings(pushing),
    await warnings({ leader: leader.url }),
  ]).toEqual([0, 0, 1])
})
