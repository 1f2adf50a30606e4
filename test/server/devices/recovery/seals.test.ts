import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { type ClientOptions, defineAction, runAction } from '../../../../src/client.ts'
import { KEY } from '../../../client/offline/sealed.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { KEPT, openBilling } from './billing.ts'
import { said } from './scene.ts'

/** Writes a bill that its caller can't read, with `size` secret words. */
const bill = defineAction()({
  run: (_, { size, photo = null }: { size: number; photo?: unknown }) => [
    { op: 'set', path: `bills/${size}`, data: { photo, words: 'secret '.repeat(size) } },
  ],
})

async function backedUp(options: ClientOptions = {}) {
  const node = await openBilling({ actions: { 'sell/*': bill } })
  const restore = await node.backup()
  const ada = tablet({ keep: KEPT, token: tokenOf('ada'), ...options })
  const client = await ada.visit(node)
  async function call(size: number, photo?: unknown): Promise<void> {
    await runAction(client, 'sell/*', bill, { size, ...(photo !== undefined && { photo }) })
    await client.sync.caughtUp()
  }
  async function recover() {
    await client.close()
    await restore()
    await ada.visit(node)
    return node.recover()
  }
  return { node, client, call, recover }
}

test('a seal shows neither the hidden effects of its call nor their exact size', async () => {
  const seals: Buffer[] = []
  class Listening extends WebSocket {
    constructor(url: string, protocols?: string[]) {
      super(url, protocols)
      this.on('message', (message: Buffer) => {
        const [, seal] = /"seal":"([\w-]+)"/.exec(message.toString()) ?? []
        if (seal) seals.push(Buffer.from(seal, 'base64url'))
      })
    }
  }
  const { call } = await backedUp({ WebSocket: Listening })
  await call(1)
  await call(20)
  expect(seals.map((seal) => seal.includes('secret'))).toEqual([false, false])
  expect(seals[1]).toHaveLength(seals[0]!.length)
})

test('a call that has written over 32 kB has no seal, and is counted', async () => {
  const { node, call, recover } = await backedUp()
  await call(4000)
  await call(5000)
  expect(await recover()).toMatchObject(said(1, /At least 1 lost call/))
  expect(await node.state.keys()).toContain('bills/4000')
  expect(await node.state.keys()).not.toContain('bills/5000')
})

test('a device discards a seal after 30 days, and its call is counted', async () => {
  const { call, recover } = await backedUp()
  await call(1)
  vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  vi.setSystemTime(Date.now() + 31 * 86_400_000)
  expect(await recover()).toMatchObject(said(1, /At least 1 lost call/))
})

test('a call returns from an encrypted device, with its file', async () => {
  const { node, client, call, recover } = await backedUp({ encryption: KEY })
  const photo = await client.files.put(new Blob(['a signature']))
  await call(1, photo)
  expect(await recover()).toMatchObject(said(0, /added\tbills\/1/))
  expect(await text(await node.server.readFile('bills/1', photo))).toBe('a signature')
})
