import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect, defineAction, runAction } from '../../../src/client.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import type { ServerOptions } from '../../../src/index.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { releasedClient } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { lineTo, tablet } from './tablet.ts'

const released = await releasedClient('c1dcbf44')

const issue = defineAction()({
  async run(read, _args: object, { id, calledAt, now }) {
    const number = (await read.count('invoices/*')).count + 1
    const writes = [{ op: 'set', path: `invoices/${id}`, data: { number, calledAt, now } }] as const
    return { writes, result: { number } }
  },
})

const keep = ['invoices/*']
const token = tokenOf('ada')

async function open(options: ServerOptions = {}, env = machineEnv) {
  const clerk = [
    { verbs: ['read'], paths: keep },
    { verbs: ['write'], paths: ['issue/*'] },
  ]
  const tokenFile = await tokenFileOf({ ada: clerk, bob: [{ verbs: ['read', 'write'] }] })
  return runningNode({ tokenFile, actions: { 'issue/*': issue }, ...options }, env)
}

test('each way to call an action gives its result', async () => {
  const node = await open()
  const online = connect(node.url, { token, WebSocket })
  const storage = async () => new MemoryEngine()
  const inMemory = connect(node.url, { token, WebSocket, offline: true, keep, storage })
  onTestFinished(async () => void (await Promise.all([online.close(), inMemory.close()])))
  const device = await tablet({ token, keep }).visit(node)
  const headers = { authorization: `Bearer ${token}` }
  const calls = [
    () => node.state.push('issue/*', {}),
    () => node.state.set('issue/a', {}),
    async () =>
      (await fetch(`${node.url}/issue/*`, { method: 'POST', headers, body: '{}' })).json(),
    () => runAction(online, 'issue/*', issue, {}),
    () => online.set('issue/b', {}),
    () => runAction(inMemory, 'issue/*', issue, {}),
    () => runAction(device, 'issue/*', issue, {}),
    () => device.push('issue/*', {}),
  ]
  for (const [at, call] of calls.entries())
    expect(await call(), String(call)).toMatchObject({ result: { number: at + 1 } })
  expect(device.sync.state.results).toEqual([])
  const { result } = await runAction(online, 'issue/*', issue, {})
  expectTypeOf(result).toEqualTypeOf<{ number: number } | undefined>()
})

test('a pending call has a guess, and its result waits through a reload until it is dismissed', async () => {
  const node = await open()
  const device = tablet({ token, keep })
  const line = await lineTo(node)
  const offline = await device.visit(line)
  line.cut()
  await expect.poll(() => offline.sync.state.online).toBe(false)
  const call = await runAction(offline, 'issue/*', issue, {})
  expect(call).toMatchObject({ outcome: 'pending', guess: { number: 1 } })
  expect(call).not.toHaveProperty('result')
  const [guess] = await offline.list<{ calledAt: number }>('invoices/*')
  await node.state.push('issue/*', {})
  line.heal()
  await device.visit(line)

  const { sync } = await device.visit(line)
  expect(sync.state).toMatchObject({
    results: [{ path: call.path, result: { number: 2 } }],
    conflicts: [],
  })
  expect((await node.state.get(guess!.path))!.data).toMatchObject({
    number: 2,
    calledAt: guess!.data.calledAt,
  })
  await sync.dismiss('**', 'conflicts')
  expect(sync.state.results).toHaveLength(1)
  await sync.dismiss(call.path)
  expect((await device.start()).sync.state.results).toEqual([])
})

test('a caller gets its result although the tab that has delivered the call dismisses all', async () => {
  const answers: ((result: unknown) => void)[] = []
  const run = async () => ({ writes: [], result: await new Promise((end) => answers.push(end)) })
  const node = await open({ actions: { 'issue/*': { run } } })
  const device = tablet({ token })
  const delivering = await device.visit(node)
  const calling = connected(node.url, { token, offline: 'app', directory: device.directory })
  await calling.sync.caughtUp()
  const listed: unknown[] = []
  calling.sync.subscribe(({ results = [] }) => listed.push(...results))
  delivering.sync.subscribe(({ results = [] }) => {
    for (const { path } of results) void delivering.sync.dismiss(path, 'results')
  })

  // Each call is queued while the one before runs, so the first tab keeps the lock of the outbox.
  const calls = [delivering.push('issue/*', {})]
  for (const [at, tab] of [calling, delivering].entries()) {
    await expect.poll(() => answers).toHaveLength(at + 1)
    calls.push(tab.push('issue/*', {}))
    await expect.poll(() => delivering.sync.state.pending).toBe(2)
    answers[at]!(at)
  }
  expect(await calls[1]).toMatchObject({ outcome: 'written', result: 1 })
  await expect.poll(() => answers).toHaveLength(3)
  answers[2]!(2)
  await Promise.all(calls)
  expect(listed).toEqual([])
})

test('a device whose answer was lost gets the result of the first run', async () => {
  const node = await open()
  class Deaf extends WebSocket {
    isDeaf = false
    override send(text: string): void {
      this.isDeaf ||= text.includes('"op":"deliver"')
      super.send(text)
    }
    override emit(event: string, ...details: unknown[]): boolean {
      if (this.isDeaf && event === 'message') this.terminate()
      else return super.emit(event, ...details)
      return true
    }
  }
  const device = tablet({ token, keep })
  const call = await runAction(await device.visit(node, { WebSocket: Deaf }), 'issue/*', issue, {})
  expect(call.outcome).toBe('pending')
  await node.state.push('issue/*', {})
  const { sync } = await device.visit(node)
  expect(sync.state.results).toEqual([{ path: call.path, result: { number: 1 } }])
})

test("the time of a call follows the node's clock, where the device's is wrong", async () => {
  const aheadMs = 3_600_000
  const now = () => machineEnv.now() + BigInt(aheadMs) * 1_000_000n
  const node = await open({}, { ...machineEnv, now })
  const device = tablet({ token, keep })
  const line = await lineTo(node)
  await (await device.visit(line)).close()
  line.cut()
  const offline = await device.start(line)
  const before = Date.now()
  await runAction(offline, 'issue/*', issue, {})
  const [guess] = await offline.list<{ calledAt: number }>('invoices/*')
  expect(guess!.data.calledAt).toBeGreaterThan(before + aheadMs / 2)
})

test('a copy for reports has no results', async () => {
  const actions = { 'issue/*': { run: () => ({ writes: [], result: 'a door code' }) } }
  const node = await open({ memory: false, data: scratchDir(), actions })
  await node.state.push('issue/*', 'some arguments', { idempotencyKey: 'once' })
  const file = join(scratchDir(), 'report.db')
  await node.sql(`vacuum into '${file}'`)
  expect(readFileSync(file).includes('some arguments')).toBe(true)
  expect(readFileSync(file).includes('a door code')).toBe(false)
})

test('a client of 0.9.0 calls an action that has a result', async () => {
  const node = await open()
  const client = released.connect(node.url, { token, WebSocket })
  await released.runAction(client, 'issue/*', { run: () => [] }, {})
  await client.close()
  expect(await node.state.keys('invoices/*')).toHaveLength(1)
})

test('an app of 0.9.0 on the same storage takes no result for a conflict, and dismisses none', async () => {
  const node = await open()
  // Only a user who may read the call would be shown a conflict at its path.
  const token = tokenOf('bob')
  const device = tablet({ token, keep })
  const line = await lineTo(node)
  const offline = await device.visit(line)
  line.cut()
  await expect.poll(() => offline.sync.state.online).toBe(false)
  const { path } = await runAction(offline, 'issue/*', issue, {})
  await (await device.visit(node)).close()

  const { directory } = device
  const old = released.connect(node.url, { token, keep, WebSocket, offline: 'app', directory })
  onTestFinished(async () => void (await old.close()))
  await old.sync.caughtUp()
  expect(old.sync.state.conflicts).toEqual([])
  await old.sync.dismiss('**', 'conflicts')
  await old.close()
  expect((await device.visit(node)).sync.state.results).toEqual([{ path, result: { number: 1 } }])
})
