import { pino } from 'pino'
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { z } from 'zod'
import { type Client, defineAction, runAction } from '../../../src/client.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { outcome, tokenOf } from '../../features/files/scene.ts'
import { releasedBuild, releasedClient } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { EVERY_VERB, LoneNode, said } from '../../server/devices/recovery/scene.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { Quota } from './quota.ts'
import { dataOf, tablet } from './tablet.ts'

interface Paths {
  'seats/*': { by: string; isPaid?: boolean; note?: string; photo?: object }
  'stock/tickets': { left: number }
}

const action = defineAction<Paths>()

const book = action({
  schema: z.object({ seat: z.string(), photo: z.looseObject({}).optional() }),
  async run(read, { seat, photo }, { principal = '', refuse }) {
    if (await read.get(`seats/${seat}`)) refuse(`${seat} is taken`)
    return [
      { op: 'set', path: `seats/${seat}`, data: { by: principal, ...(photo && { photo }) } },
      { op: 'add', path: 'stock/tickets', data: { left: -1 } },
    ]
  },
})

const pay = action({
  schema: z.object({ seat: z.string(), isPaid: z.boolean() }),
  async run(read, { seat, isPaid }, { refuse }) {
    const found = (await read.get(`seats/${seat}`)) ?? refuse('no such seat')
    if (!!found.data.isPaid === isPaid) refuse('it is so already')
    return [{ op: 'patch', path: found.path, data: { isPaid } }]
  },
})

const keep = ['seats/*', 'stock/*']
const CLERK = [
  { verbs: ['read'], paths: keep },
  { verbs: ['write'], paths: ['book/*', 'pay/*', 'notes/*'] },
  { verbs: ['write'], paths: ['seats/*'], fields: ['note'] },
]

async function optionsOf(more: ServerOptions = {}): Promise<ServerOptions> {
  const own = [{ verbs: ['write'], paths: ['book/*'], where: { seat: 'own' } }]
  const users = { ada: CLERK, bob: CLERK, boss: EVERY_VERB, guest: [CLERK[0]!], own }
  return { tokenFile: await tokenFileOf(users), actions: { 'book/*': book, 'pay/*': pay }, ...more }
}

async function cinema(more?: ServerOptions) {
  const node = await runningNode(await optionsOf(more))
  await node.state.set('stock/tickets', { left: 10 })
  const ada = tablet({ keep, token: tokenOf('ada') })
  await ada.visit(node)
  return { node, ada, bob: connected(node.url, { token: tokenOf('bob') }) }
}

async function shownBy(reader: Pick<Client, 'list'> | Server['state']) {
  const list = (glob: string) => (reader as Client).list<{ left: number }>(glob)
  return { ...dataOf(await list('seats/*')), ...(await list('stock/*'))[0]!.data }
}

const refusedOf = ({ sync }: Client) =>
  sync.state.refused.map(({ write, error }) => `${write.path.split('/')[0]}: ${error.message}`)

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

test('a client without offline gets the result or the refusal of the node', async () => {
  const { node, bob } = await cinema()
  const { path, outcome } = await runAction(bob, 'book/*', book, { seat: 'a' })
  expect([outcome, (await node.state.get(path))?.data]).toEqual(['written', { seat: 'a' }])
  await expect(runAction(bob, 'book/*', book, { seat: 'a' })).rejects.toMatchObject({
    code: 'SKERRY_ACTION_REFUSED',
    message: 'a is taken',
  })
  await expect(runAction(bob, 'notes/*', book, { seat: 'b' })).rejects.toThrow(
    'is not defined on this node',
  )
  expect(await node.state.list('notes/*')).toEqual([])
  expect(node.status().fleet[0]!.findings).toMatchObject([{ kind: 'actions' }])
})

test.each([{}, { offline: 'app' }])(
  'a call needs the permission to write it, before it runs: %o',
  async (options) => {
    const run = vi.fn(() => [])
    const { node } = await cinema({ actions: { 'book/*': { run } } })
    const callAs = async (name: string, seat: string) => {
      const client = connected(node.url, { ...options, token: tokenOf(name) })
      await client.sync.caughtUp()
      return runAction(client, 'book/*', { run: () => [] }, { seat })
    }
    for (const name of ['guest', 'own'])
      await expect(callAs(name, 'a')).rejects.toMatchObject({ status: 403 })
    expect(run).not.toHaveBeenCalled()
    expect(await callAs('own', 'own')).toMatchObject({ outcome: 'written' })
  },
)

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

test("the node drops the device's guess, also one that the caller might write", async () => {
  const { node, ada } = await cinema()
  const client = await ada.visit(node)
  const forged = [
    { op: 'set', path: 'seats/z', data: { by: 'ada' } },
    { op: 'set', path: 'notes/1', data: 1 },
  ] as const
  const done = await runAction(client, 'book/*', { run: () => forged }, { seat: 'a' })
  expect([done.outcome, client.sync.state.overruled]).toEqual(['written', []])
  expect(await node.state.keys()).toEqual([done.path, 'seats/a', 'stock/tickets'])
  await expect.poll(() => shownBy(client)).toEqual({ a: { by: 'ada' }, left: 9 })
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

test('a refusal takes the guess away with all that builds on it, and only a retry by name repeats them', async () => {
  const { node, ada, bob } = await cinema()
  let client = await ada.start()
  const { path } = await runAction(client, 'book/*', book, { seat: 'a' })
  await runAction(client, 'pay/*', pay, { seat: 'a', isPaid: true })
  await client.patch('seats/a', { note: 'of Ada' })
  await runAction(client, 'book/*', book, { seat: 'b' })
  await runAction(bob, 'book/*', book, { seat: 'a' })
  client = await ada.visit(node)
  for (const reader of [node.state, client])
    expect(await shownBy(reader)).toEqual({ a: { by: 'bob' }, b: { by: 'ada' }, left: 8 })
  expect(refusedOf(client)).toEqual(['book: a is taken', 'pay: a is taken', 'seats: a is taken'])
  expect(client.sync.state.refused[0]!.write).toMatchObject({
    kind: 'set',
    path,
    data: { seat: 'a' },
  })

  await client.patch('seats/a', { note: 'for Bob' })
  await node.state.delete('seats/a')
  client = await ada.visit(node)
  await client.sync.retry()
  await client.sync.caughtUp()
  expect([await node.state.get('seats/a'), refusedOf(client).length]).toEqual([null, 3])
  await client.sync.retry(path)
  await client.sync.caughtUp()
  expect((await node.state.get('seats/a'))!.data).toMatchObject({ by: 'ada', isPaid: true })
  expect(refusedOf(client)).toEqual([])
})

test("a direct undo of a refused call leaves a colleague's work alone, and a patch of another field arrives", async () => {
  const { node, ada, bob } = await cinema()
  await runAction(await ada.visit(node), 'book/*', book, { seat: 'a' })
  const client = await ada.start()
  await runAction(client, 'pay/*', pay, { seat: 'a', isPaid: true })
  await client.patch('seats/a', { isPaid: false })
  await client.patch('seats/a', { note: 'late' })
  await runAction(bob, 'pay/*', pay, { seat: 'a', isPaid: true })
  const back = await ada.visit(node)
  expect((await node.state.get('seats/a'))!.data).toEqual({ by: 'ada', isPaid: true, note: 'late' })
  expect(refusedOf(back)).toEqual(['pay: it is so already', 'seats: it is so already'])
  await back.sync.dismiss('pay/*', 'refused')
  expect(refusedOf(back)).toEqual(['seats: it is so already'])
})

test("a delete by glob after a refused call leaves a colleague's work alone", async () => {
  const { node, bob } = await cinema()
  const boss = tablet({ keep, token: tokenOf('boss') })
  await boss.visit(node)
  const client = await boss.start()
  await runAction(client, 'book/*', book, { seat: 'a' })
  await runAction(bob, 'book/*', book, { seat: 'a' })
  await client.delete('seats/*')
  const back = await boss.visit(node)
  expect(refusedOf(back)).toEqual(['book: a is taken', 'seats: a is taken'])
  expect((await node.state.get('seats/a'))!.data).toEqual({ by: 'bob' })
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

test("an action attaches the caller's own file, but none that the caller may not read", async () => {
  const { node, ada, bob } = await cinema()
  const wages = await node.putFile(new Blob(['wages']))
  await node.state.set('wages/1', { wages })
  const client = await ada.start()
  const own = await client.files.put(new Blob(['a photo']))
  await runAction(client, 'book/*', book, { seat: 'a', photo: { ...own } })
  await runAction(bob, 'book/*', book, { seat: 'b', photo: { ...wages } })
  const back = await ada.visit(node)
  await expect.poll(() => back.sync.state.files.unsent).toBe(0)
  expect(await (await bob.files.get('seats/a', own)).text()).toBe('a photo')
  expect(await outcome(node, 'seats/b', wages, 'bob')).toBe('FILE_NOT_HERE')
})

test('a node without actions stores nothing of a call, which can be retried after its upgrade', async () => {
  /** To a node of 0.7.0, the mark of a call is a reserved path like any other. */
  class Unmarking extends WebSocket {
    override send(text: string): void {
      super.send(text.replaceAll('_skerry/call/', '_skerry/none/'))
    }
  }
  const device = tablet()
  const guessed = { run: () => [{ op: 'set', path: 'seats/a', data: 1 }] as const }
  const node = await runningNode({ actions: { 'book/*': guessed } })
  const old = { WebSocket: Unmarking }
  for (const client of [await device.visit(node, old), connected(node.url, old)])
    await expect(runAction(client, 'book/*', guessed, {})).rejects.toMatchObject({
      code: 'SKERRY_PATH_RESERVED',
    })
  expect(await node.state.keys()).toEqual([])
  const { sync } = await device.visit(node)
  await sync.retry()
  await sync.caughtUp()
  expect(await node.state.get('seats/a')).toMatchObject({ data: 1 })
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

test('after an empty start, the copy of a call needs --trust like its effects, and runs nothing', async () => {
  const calls = [{ verbs: ['read', 'write'], paths: ['book/*'] }]
  const tokenFile = await tokenFileOf({ boss: EVERY_VERB, ada: [...CLERK, ...calls] })
  const node = await LoneNode.open({ tokenFile, actions: { 'book/*': book } })
  await node.state.set('stock/tickets', { left: 10 })
  const device = tablet({ keep: [...keep, 'book/*'], token: tokenOf('ada') })
  await runAction(await device.visit(node), 'book/*', book, { seat: 'a' })
  await device.visit(node)
  await node.startEmpty()
  await device.visit(node)
  const untrusted = await node.recover()
  expect(untrusted).toMatchObject(said(1, /^skipped\tbook\/.*call of an action.*need --trust/m))
  // While a lost call is missing, the command names the flag but does not advise it.
  expect(untrusted).toMatchObject(said(1, /At least 1 lost call/))
  expect(untrusted).not.toMatchObject(said(1, /add: --trust/))
  expect(await node.state.keys()).toEqual([])
  const added = /lacks the key.*\nDone: 3 added, 1 skipped\.[^]*Recovered entries pass no action/
  const trusted = await node.recover('--trust', 'ada')
  expect(trusted).toMatchObject(said(1, added))
  expect(trusted).toMatchObject(said(1, /--trust takes no more[^\n]*--dismiss/))
  expect(trusted).not.toMatchObject(said(1, /add: --trust/))
  expect(await shownBy(node.state)).toEqual({ a: { by: 'ada' }, left: 9 })
  await node.recover('--dismiss')
  await node.ask('recover', '--resume', '--force')
  expect(await node.status()).toContain('All is well')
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
