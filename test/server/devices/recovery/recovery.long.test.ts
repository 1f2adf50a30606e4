import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { scratchDir } from '../../../cli/command.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { append, GLOB, open, textAt } from '../../../client/yjs/editor.ts'
import { connected } from '../../../client/connected.ts'
import { releasedClient } from '../../../released/builds.ts'
import { read } from '../../../repo/sources.ts'
import { SkippingClock } from '../../../state/feed/scene.ts'
import { runningNode } from '../../running.ts'
import { emptied, keep, later, LoneNode, said, SocketWithoutEdits } from './scene.ts'

test('the commands of the manual recover an entry', async () => {
  const { node, device } = await emptied()
  const client = await device.visit(node)
  for (const command of read('docs/operate/backup.md').match(
    /(?<=^skerry )recover --devices.*$/gm,
  )!)
    expect(await node.ask(...command.split(' '))).toMatchObject(said(0, /1 added/))
  expect((await client.get('notes/1'))?.data).toBe('a day of work')
})

test('after a restart, the only further request goes out before the time is answered', async () => {
  const events: string[] = []
  class Observed extends WebSocket {
    #held: (() => void) | undefined
    override send(text: string): void {
      events.push(...(text.match(/"op":"recover","path":"\w+"/g) ?? []))
      // A client that waited for the time would never get it.
      if (text.includes('"path":"time"') && events.length === 0) this.#held = () => super.send(text)
      else super.send(text)
      if (text.includes('"op":"recover"')) this.#held?.()
    }
  }
  const [node, device] = [await LoneNode.open(), tablet({ keep })]
  await (await device.visit(node)).set('notes/1', 1)
  await node.start()
  await device.visit(node, { WebSocket: Observed })
  expect(events).toEqual(['"op":"recover","path":"position"'])
})

test('a sale of a client of 0.9.0 arrives at once, and its addition after the recovery', async () => {
  const { node, device } = await emptied({}, { n: 10 })
  await device.visit(node)
  const { connect } = await releasedClient('c1dcbf44')
  const till = connect(node.url, { offline: 'till', directory: scratchDir(), WebSocket })
  onTestFinished(async () => void (await till.close()))
  await till.sync.caughtUp()
  await till.batch([
    { op: 'set', path: 'sales/1', data: 'a lamp' },
    { op: 'add', path: 'notes/1', data: { n: -1 } },
  ])
  await expect.poll(() => node.dataAt('sales/1')).toBe('a lamp')
  expect(await node.recover()).toMatchObject({ code: 0 })
  await till.sync.retry()
  await expect.poll(() => node.dataAt('notes/1')).toEqual({ n: 9 })
})

test('a client of 0.6.0 gives its copies back, and its delete during the outage is no conflict', async () => {
  const [node, directory] = [await LoneNode.open(), scratchDir()]
  const openAt = (url: string) =>
    connected(url, { offline: 'app', keep, directory, WebSocket: SocketWithoutEdits })
  const restore = await node.backup()
  await later()
  for (const id of [1, 2]) await node.state.set(`notes/${id}`, id)
  const client = openAt(node.url)
  await client.sync.caughtUp()
  await node.server.close()
  await client.delete('notes/2')
  await client.close()
  await restore()
  await openAt(node.url).sync.caughtUp()
  expect(await node.recover()).toMatchObject(said(0, /^added\tnotes\/1\nDone: 1 added\./))
})

test('a lost delete of many entries is listed, but not the entries that the node has lost', async () => {
  const [node, device] = [await LoneNode.open(), tablet({ keep })]
  await Promise.all(Array.from({ length: 101 }, (_, n) => node.state.set(`notes/${n}`, n)))
  await device.visit(node)
  const restore = await node.snapshot()
  await node.startEmpty()
  await device.visit(node)
  await restore()
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(0, /^No connected device/))

  await node.state.delete('notes/*')
  await device.visit(node)
  await restore()
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(1, /101 conflict/))
  expect(await node.recover('--overwrite')).toMatchObject(said(0, /101 deleted/))
  expect(await node.state.list('notes/*')).toHaveLength(0)
})

test('a document that was compacted since the backup returns with the later edits', async () => {
  const [node, device] = [await LoneNode.open(), tablet({ keep: [GLOB] })]
  const client = await device.visit(node)
  await append(client, 'a', 'b')
  const restore = await node.backup()
  await append(client, 'c')
  expect(await (await open(client)).provider.compact()).toBe(true)
  await restore()
  await append(await device.visit(node), 'd')
  expect(await node.recover()).toMatchObject({ code: 0 })
  expect(await textAt(node.server)).toMatch(/^ab(cd|dc)$/)
})

test('an entry that was created anew needs --overwrite', async () => {
  const { node, device } = await emptied()
  await node.state.set('notes/1', 'a default')
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(1, /created anew/))
  expect(await node.dataAt('notes/1')).toBe('a default')
  expect(await node.recover('--overwrite')).toMatchObject({ code: 0 })
  expect(await node.dataAt('notes/1')).toBe('a day of work')
})

test('a copy that is set aside stays when a set replaces the restored entry', async () => {
  const [node, device] = [await LoneNode.open(), tablet({ keep })]
  await node.state.set('notes/1', 'monday')
  const restore = await node.snapshot()
  await node.state.set('notes/1', 'monday, tuesday')
  await device.visit(node)
  await restore()
  await device.visit(node)
  await node.state.set('notes/1', 'monday, wednesday')
  expect(await node.recover()).toMatchObject(said(1, /device: "monday, tuesday"/))
  expect(await node.recover('--overwrite')).toMatchObject(
    said(1, /1 conflict.*by hand.*--dismiss/s),
  )
  expect(await node.status()).toMatch(/1 copy is set aside.*by hand.*--dismiss/)
  expect(await node.recover('--dismiss')).toMatchObject(said(0, /1 dropped/))
  expect(await node.status()).not.toContain('set aside')
  expect(await node.dataAt('notes/1')).toBe('monday, wednesday')
})

test('a device that takes over a minute for an earlier offer is not absent', async () => {
  const [{ node, device }, clock] = [await emptied(), new SkippingClock()]
  await device.visit(node)
  await node.server.close()
  node.server = await runningNode({ memory: false, data: node.data }, clock.env)
  const held: (() => void)[] = []
  let [isSlow, isAsked] = [true, false]
  class Slow extends WebSocket {
    constructor(url: string, protocols?: string[]) {
      super(url, protocols)
      this.on('message', (bytes: Buffer) => (isAsked ||= /"offer":"\w/.test(bytes.toString())))
    }
    override send(text: string): void {
      if (isSlow && text.includes('"path":"offer"')) held.push(() => super.send(text))
      else super.send(text)
    }
  }
  await device.start(node, { WebSocket: Slow })
  await expect.poll(() => held).toHaveLength(1)
  const recovering = node.recover()
  await expect.poll(() => isAsked).toBe(true)
  for (const isLast of [false, true]) {
    await expect.poll(() => held).toHaveLength(1)
    clock.skip(31_000)
    isSlow = !isLast
    held.pop()!()
  }
  expect(await recovering).toMatchObject(said(0, /1 added/))
})
