import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import * as current from '../../../src/client.ts'
import { createServer } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { releasedBuild, releasedClient } from '../../released/builds.ts'
import { NOWHERE } from './tablet.ts'

const NODES = { '0.9.0': (await releasedBuild('c1dcbf44')).createServer, ours: createServer }
const CLIENTS = { '0.9.0': await releasedClient('c1dcbf44'), ours: current }

const SALES = 300

test.each([
  ['0.9.0', 'ours'],
  ['ours', '0.9.0'],
] as const)('a backlog of a client of %s reaches a node of %s', async (ofClient, ofNode) => {
  const node = await NODES[ofNode]({ port: 0, memory: true })
  onTestFinished(() => node.close())
  await node.listen()
  await node.state.set('stock/tea', { left: 0 })
  const lengths: number[] = []
  class Counting extends WebSocket {
    override send(text: string): void {
      lengths.push(text.split('"kind":"batch"').length - 1)
      super.send(text)
    }
  }
  const options = {
    WebSocket: Counting,
    offline: 'app',
    directory: scratchDir(),
    keep: ['stock/*'],
  }
  const open = (url: string) => {
    const client = CLIENTS[ofClient].connect(url, options)
    onTestFinished(async () => void (await client.close()))
    return client
  }
  const first = open(node.url)
  await first.sync.caughtUp()
  await first.close()
  const away = open(NOWHERE)
  const sell = (_: unknown, number: number) =>
    away.batch([
      { op: 'push', path: 'sales/*', data: { number } },
      { op: 'add', path: 'stock/tea', data: { left: -1 } },
    ])
  await Promise.all(Array.from({ length: SALES }, sell))
  expect(await away.close()).toBe(SALES)

  const back = open(node.url)
  await back.sync.caughtUp()
  expect(back.sync.state).toMatchObject({ pending: 0, refused: [], lastError: undefined })
  for (const side of [node.state, back])
    expect((await side.get('stock/tea'))!.data).toEqual({ left: -SALES })
  expect(await node.state.count('sales/*')).toMatchObject({ count: SALES })
  expect(Math.max(...lengths), 'the sales in a message of 100 writes').toBe(50)
})

test('a user can sign out as soon as nothing of a backlog is pending', async () => {
  const node = await createServer({ port: 0, memory: true })
  onTestFinished(() => node.close())
  await node.listen()
  const options = { WebSocket, offline: 'app', directory: scratchDir() }
  const away = current.connect(NOWHERE, options)
  await Promise.all(Array.from({ length: SALES }, (_, n) => away.set(`sales/${n}`, n)))
  await away.close()
  const back = current.connect(node.url, options)
  onTestFinished(async () => void (await back.close()))
  await new Promise<void>((resolve) => {
    back.sync.subscribe(({ ready, pending }) => void (ready && pending === 0 && resolve()))
  })
  await back.erase()
  expect(await node.state.count('sales/*')).toMatchObject({ count: SALES })
})

test('an app sees the result or refusal of each push to an action, in a long backlog too', async () => {
  // The second message has more than the 500 results that a device keeps.
  const calls = 700
  const issue = current.defineAction()({
    run(_read, { number }: { number: number }) {
      if (number === calls - 10) throw new Error('sold out')
      return { writes: [], result: number }
    },
  })
  const node = await createServer({ port: 0, memory: true, actions: { 'issue/*': issue } })
  onTestFinished(() => node.close())
  await node.listen()
  const options = { WebSocket, offline: 'app', directory: scratchDir() }
  const away = current.connect(NOWHERE, options)
  await Promise.all(Array.from({ length: calls }, (_, number) => away.push('issue/*', { number })))
  await away.close()
  const back = current.connect(node.url, options)
  onTestFinished(async () => void (await back.close()))
  const seen = new Set<unknown>()
  await new Promise<void>((resolve) => {
    back.sync.subscribe(({ ready, pending, results = [] }) => {
      for (const { result } of results) seen.add(result)
      if (ready && pending === 0) resolve()
    })
  })
  expect(back.sync.state.refused).toHaveLength(1)
  expect(seen.size).toBe(calls - 1)
  expect(await node.state.count('issue/*')).toMatchObject({ count: calls - 1 })
})
