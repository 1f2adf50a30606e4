import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { type Action, type Client, runAction } from '../../../src/client.ts'
import { createServer, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { releasedBuild, releasedClient } from '../../released/builds.ts'
import { listening } from '../../released/stored.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { LastingEngine } from './lasting.ts'
import { NOWHERE, tablet } from './tablet.ts'

const NODES = {
  '0.9.0': (await releasedBuild('c1dcbf44')).createServer,
  'this version': createServer,
}
const released = await releasedClient('c1dcbf44')

const ACCOUNT = 'accounts/ada'
const keep = ['accounts/*', 'seats/*']

const move: Action<number> = {
  async run(read, cents, { refuse }) {
    const { data } = (await read.get<{ cents: number }>(ACCOUNT))!
    if (data.cents + cents < 0) refuse('the account is empty')
    return [{ op: 'add', path: ACCOUNT, data: { cents } }]
  },
}

/** Takes a seat, or pays for it. Either gets the next number. */
function numbered(op: 'set' | 'patch'): Action<string> {
  return {
    async run(read, seat, { refuse }) {
      const path = `seats/${seat}`
      const taken = await read.get<{ isBlocked?: true }>(path)
      if (taken && (op === 'set' || taken.data.isBlocked)) refuse(`not ${seat}`)
      const last = (await read.get<{ last: number }>('accounts/numbers'))!.data.last + 1
      return [
        { op, path, data: { [op === 'set' ? 'booking' : 'payment']: last } },
        { op: 'set', path: 'accounts/numbers', data: { last } },
      ]
    },
  }
}

const book = numbered('set')
const pay = numbered('patch')
const actions = { 'move/*': move, 'book/*': book, 'pay/*': pay }

/** A node, and a device that has its entries and is offline. */
async function bank(release: keyof typeof NODES = 'this version', options: ServerOptions = {}) {
  const node = await NODES[release]({ port: 0, memory: true, actions, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  await node.state.set(ACCOUNT, { cents: 50 })
  await node.state.set('accounts/numbers', { last: 0 })
  await node.state.set('seats/old', {})
  const line = { deliveries: [] as number[], losesAnswer: false }
  class Watched extends WebSocket {
    override send(text: string): void {
      super.send(text)
      if (!text.includes('"deliver"')) return
      line.deliveries.push(text.split('"outbox"').length - 1)
    }
    override emit(type: string, ...given: unknown[]): boolean {
      if (!line.losesAnswer || !String(given[0]).includes('REFUSED'))
        return super.emit(type, ...given)
      line.losesAnswer = false
      this.terminate()
      return true
    }
  }
  const device = tablet({
    keep,
    WebSocket: Watched,
    ...(options.tokenFile && { token: tokenOf('ada') }),
  })
  await device.visit(node)
  const dataAt = async (path: string) => (await node.state.get(path))?.data
  return { node, device, line, dataAt, client: await device.start() }
}

function refusalsAt({ sync }: Pick<Client, 'sync'>): string[] {
  return sync.state.refused.map(
    ({ write, error }) => `${write.path.split('/')[0]}: ${error.message}`,
  )
}

test.each(['this version', '0.9.0'] as const)(
  'a refusal whose answer is lost is decided again before the later call, at a node of %s',
  async (release) => {
    const { node, device, line, dataAt, client } = await bank(release)
    for (const cents of [-50, 100]) await runAction(client, 'move/*', move, cents)
    await node.state.set(ACCOUNT, { cents: 0 })
    line.losesAnswer = true
    const back = await device.visit(node)
    expect([line.losesAnswer, await dataAt(ACCOUNT)]).toEqual([false, { cents: 100 }])
    expect(refusalsAt(back)).toEqual(['move: the account is empty'])
  },
)

test('so is that of a call which the device has queued as a plain write', async () => {
  const { node, device, line, dataAt, client } = await bank()
  for (const cents of [-60, 100]) await client.push('move/*', cents)
  line.losesAnswer = true
  await device.visit(node)
  expect([line.deliveries, await dataAt(ACCOUNT)]).toEqual([[2, 2, 1], { cents: 150 }])
})

test('the last edit after a call wins, though the clock of the device was set ahead for it', async () => {
  const { node, device, dataAt, client } = await bank()
  await runAction(client, 'book/*', book, 'a')
  await client.patch('seats/a', { note: 'first' })
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 3_600_000)
  onTestFinished(() => clock.mockRestore())
  await client.patch('seats/a', { note: 'second' })
  clock.mockRestore()
  const back = await device.visit(node)
  expect(await dataAt('seats/a')).toEqual({ booking: 1, note: 'second' })
  expect(back.sync.state.overruled).toEqual([])
})

test('no write passes a call that its user may not make', async () => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read', 'write'], paths: keep }] })
  const { node, device, dataAt, client } = await bank('this version', { tokenFile })
  await runAction(client, 'pay/*', pay, 'old')
  await client.patch('seats/old', { payment: 'in cash' })
  await client.set('seats/other', {})
  const { sync } = await device.visit(node)
  expect([await dataAt('seats/old'), await dataAt('seats/other')]).toEqual([{}, {}])
  expect(sync.state.refused).toHaveLength(2)
})

test('calls that build on each other share a message, which is shorter after a refusal', async () => {
  const { node, device, line, dataAt, client } = await bank()
  await runAction(client, 'pay/*', pay, 'old')
  for (let seat = 0; seat < 40; seat++) await runAction(client, 'book/*', book, `${seat}`)
  await node.state.patch('seats/old', { isBlocked: true })
  await device.visit(node)
  expect([line.deliveries, await dataAt('seats/39')]).toEqual([[33, 5, 33, 2], { booking: 40 }])
})

test('the answer to a call is on the disk before the next message', async () => {
  const events: string[] = []
  class Observed extends LastingEngine {
    override change: LastingEngine['change'] = async (names, run, isRepeatable) => {
      if (isRepeatable && names.includes('refused')) events.push('answer is not synced')
      return super.change(names, run, isRepeatable)
    }
  }
  const node = await runningNode({ actions })
  await node.state.set(ACCOUNT, { cents: 0 })
  const client = await tablet({ storage: async () => new Observed() }).visit(node)
  await runAction(client, 'move/*', move, 1)
  await expect(client.push('move/*', -5)).rejects.toThrow('the account is empty')
  expect(events).toEqual([])
  await client.set('seats/a', {})
  await expect.poll(() => events).toEqual(['answer is not synced'])
})

test('a later call shares a refusal only if it touches an entry that the guess has created', async () => {
  const { node, device, dataAt, client } = await bank()
  const { path } = await runAction(client, 'book/*', book, 'a')
  const other = await runAction(client, 'book/*', book, 'b')
  await runAction(client, 'pay/*', pay, 'a')
  await runAction(client, 'pay/*', pay, 'old')
  for (const seat of ['seats/a', 'seats/b']) await node.state.set(seat, { by: 'bob' })
  const { sync } = await device.visit(node)
  expect(refusalsAt({ sync })).toEqual(['book: not a', 'book: not b', 'pay: not a'])
  expect(await dataAt('seats/old')).toEqual({ payment: 1 })

  await node.state.delete('seats/b')
  await sync.retry(other.path)
  await sync.caughtUp()
  expect([await dataAt('seats/a'), await dataAt('seats/b')]).toEqual([
    { by: 'bob' },
    { booking: 2 },
  ])
  await node.state.delete('seats/a')
  await sync.retry(path)
  await sync.caughtUp()
  expect(await dataAt('seats/a')).toEqual({ booking: 3, payment: 4 })
})

/** Has a client of an earlier release queue three calls offline, and deliver them. The first is refused. */
async function deliverCallsBy(library: typeof released, node: { url: string }, directory: string) {
  const options = { WebSocket, keep, offline: 'app', directory }
  const first = library.connect(node.url, options)
  await first.sync.caughtUp()
  await first.close()
  const away = library.connect(NOWHERE, options)
  const stamp: Action<number> = {
    run: (_read, n) => [{ op: 'patch', path: 'seats/old', data: { payment: n } }],
  }
  const { path } = await library.runAction(away, 'move/*', stamp, -60)
  await library.runAction(away, 'move/*', move, 20)
  await library.runAction(away, 'move/*', stamp, 1)
  await away.close()
  const back = library.connect(node.url, options)
  await back.sync.caughtUp()
  const refusals = refusalsAt(back)
  await back.close()
  return { path, refusals }
}

test('a client of 0.9.0 gets every answer, and this one retries its refused call', async () => {
  const { node, device, dataAt, client } = await bank()
  await client.close()
  const { path, refusals } = await deliverCallsBy(released, node, device.directory)
  expect([refusals.length, await dataAt(ACCOUNT)]).toEqual([1, { cents: 71 }])

  const { sync } = await device.visit(node)
  await sync.retry(path)
  await sync.caughtUp()
  expect([refusalsAt({ sync }), await dataAt(ACCOUNT)]).toEqual([[], { cents: 11 }])
})

test('the calls that 0.8.0 has refused together are retried together after the upgrade', async () => {
  const options = { port: 0, data: scratchDir(), actions }
  const old = await listening((await releasedBuild('abd2df5e')).createServer(options))
  await old.state.set(ACCOUNT, { cents: 50 })
  await old.state.set('seats/old', {})
  const device = tablet({ keep })
  const library = await releasedClient('abd2df5e')
  const { path, refusals } = await deliverCallsBy(library, old, device.directory)
  expect([refusals.length, (await old.state.get(ACCOUNT))?.data]).toEqual([2, { cents: 70 }])
  await old.close()

  const node = await listening(createServer(options))
  const { sync } = await device.visit(node)
  await sync.retry(path)
  await sync.caughtUp()
  expect(refusalsAt({ sync })).toEqual([])
  expect((await node.state.get(ACCOUNT))?.data).toEqual({ cents: 11 })
})

test('a call whose addition a later count covers is listed as partly overruled', async () => {
  const take: Action<null> = { run: () => [{ op: 'add', path: ACCOUNT, data: { cents: -2 } }] }
  const { node, device, dataAt, client } = await bank('this version', {
    actions: { 'take/*': take },
  })
  const { path } = await runAction(client, 'take/*', take, null)
  const taken = (await client.get(ACCOUNT))!.updated
  // The count must be later by the node's clock too.
  await expect
    .poll(async () => (await node.state.patch(ACCOUNT, { cents: 7 })).updated)
    .toBeGreaterThan(taken)
  const back = await device.visit(node)
  expect([await dataAt(ACCOUNT), (await back.get(ACCOUNT))!.data]).toEqual([
    { cents: 7 },
    { cents: 7 },
  ])
  expect(back.sync.state.overruled).toMatchObject([{ write: { kind: 'set', path }, partly: true }])
})
