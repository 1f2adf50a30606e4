import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../../../src/client.ts'
import { NS_PER_MS } from '../../../../src/core/env.ts'
import { machineEnv } from '../../../../src/server/machine/env.ts'
import { scratchDir } from '../../../cli/command.ts'
import { browserOn } from '../../../client/offline/catalogue.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { GLOB, open, textAt } from '../../../client/yjs/editor.ts'
import { photo, tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { runningNode } from '../../running.ts'
import { emptied, keep, later, LoneNode, said, SocketWithoutEdits } from './scene.ts'

/** A node that has lost the second value of a note, and the device that has it. */
async function restored(first: unknown, second: unknown, device = tablet({ keep })) {
  const node = await LoneNode.open()
  await node.state.set('notes/1', first)
  const restore = await node.snapshot()
  await node.state.set('notes/1', second)
  await (await device.visit(node)).get('notes/1')
  await later()
  await restore()
  return { node, client: await device.visit(node) }
}

test.each([
  ['--overwrite', /1 conflict/],
  ['--drop', /1 dropped/],
])('a dry run of %s leaves the copy on its device', async (flag, summary) => {
  const { node, client } = await restored('monday', 'tuesday')
  await node.state.set('notes/1', 'wednesday')
  expect(await node.recover(flag, '--dry-run')).toMatchObject(said(0, summary))
  expect(client.sync.state.setAside).toBe(1)
  expect(await node.recover()).toMatchObject(said(1, /device: "tuesday"/))
})

test.each([
  ['is only cached', { n: 2 }, []],
  ['is no object', 'text', keep],
])('a copy that %s conflicts with a later patch', async (_, lost, kept) => {
  const { node } = await restored({ n: 1 }, lost, tablet({ keep: kept }))
  await node.state.patch('notes/1', { done: true })
  expect(await node.recover()).toMatchObject(said(1, /the node has a newer change/))
  expect(await node.dataAt('notes/1')).toEqual({ n: 1, done: true })
})

test('a cached copy with a number that may be rounded is a conflict', async () => {
  const { node } = await restored({ id: 1 }, { id: 2 ** 53 }, tablet())
  expect(await node.recover()).toMatchObject(said(1, /not confirmed this exact value/))
})

test('copies are conflicts if the tabs of their device have followed different lost runs', async () => {
  const [first, second, browser] = [await LoneNode.open(), await LoneNode.open(), browserOn()]
  const tabs = [browser.open(first.url), browser.open(second.url)]
  for (const tab of tabs) await tab.sync.caughtUp()
  for (const tab of tabs) await tab.push('articles/*', { n: 1 })
  for (const tab of tabs) await tab.close()
  await first.startEmpty()
  await browser.open(first.url).sync.caughtUp()
  expect(await first.recover()).toMatchObject(said(1, /not confirmed this exact value/))
  expect(await first.state.keys('articles/*')).toEqual([])
})

test('an addition waits on its device for the lost entry, and --wait for the device', async () => {
  const { node, device } = await emptied({}, { n: 10 })
  await (await device.start()).add('notes/1', { n: -1 })
  expect((await device.visit(node)).sync.state.refused).toHaveLength(1)
  await device.start()
  await node.start()
  expect(await node.recover()).toMatchObject(said(1, /^absent\ta device\t\t1 copy/))
  const waiting = node.recover('--wait')
  await device.visit(node)
  expect(await waiting).toMatchObject({ code: 0 })
  await expect.poll(() => node.dataAt('notes/1')).toEqual({ n: 9 })
})

test("a copy that is dated after the node's time stays on its device", async () => {
  const { node, device } = await emptied()
  await node.server.close()
  const slow = { ...machineEnv, now: () => machineEnv.now() - 3_600_000n * NS_PER_MS }
  node.server = await runningNode({ memory: false, data: scratchDir() }, slow)
  const client = await device.visit(node)
  expect(await node.recover('--overwrite')).toMatchObject(said(1, /dated after the node's time/))
  expect(client.sync.state.setAside).toBe(1)
})

test("a copy does not replace an entry that is now another user's", async () => {
  const verbs = ['read', 'write', 'delete']
  const tokenFile = await tokenFileOf({
    boss: [{ verbs: ['admin'] }, { verbs, paths: ['**'] }],
    ada: [{ verbs, paths: keep, where: { owner: '{sub}' } }],
  })
  const [node, device] = [
    await LoneNode.open({ tokenFile }),
    tablet({ keep, token: tokenOf('ada') }),
  ]
  await node.state.set('notes/1', { owner: 'ada' })
  await device.visit(node)
  await node.startEmpty()
  await node.state.set('notes/1', { owner: 'bob' })
  await device.visit(node)
  expect(await node.recover('--overwrite', '--dry-run')).toMatchObject(said(0, /1 skipped/))
  expect(await node.recover('--overwrite')).toMatchObject(said(1, /1 skipped/))
  expect(await node.dataAt('notes/1')).toEqual({ owner: 'bob' })
})

test('--drop is refused with --trust, which would not limit it to that user', async () => {
  const { node, device } = await emptied()
  await device.visit(node)
  expect((await node.recover('--drop', '--trust', 'ada')).stderr).toContain('of all users')
  expect(await node.recover()).toMatchObject(said(0, /1 added/))
})

/** A device whose user has a new token. That token's storage has `notes/1`, and a write that is still pending. */
async function withNewToken() {
  const rights = [{ verbs: ['admin'] }, { verbs: ['read', 'write', 'delete'], paths: ['**'] }]
  const [former, token] = [await tokenFileOf({}), tokenOf('former')]
  writeFileSync(former, JSON.stringify({ tokens: [{ name: 'boss', token, rights }] }))
  const node = await LoneNode.open({ tokenFile: former })
  const device = tablet({ keep, token: tokenOf('boss') })
  await device.visit(node, { token })
  await node.start(node.data, { tokenFile: await tokenFileOf({ boss: rights }) })

  // The outbox of the new token needs two deliveries, and only the first arrives.
  const offline = await device.start()
  await Promise.all(Array.from({ length: 100 }, (_, n) => offline.set('notes/1', n)))
  await offline.set('notes/2', 'stalls')
  class Stalling extends WebSocket {
    override send(text: string): void {
      if (text.includes('stalls')) this.terminate()
      else super.send(text)
    }
  }
  const client = await device.start(node, { WebSocket: Stalling })
  await expect.poll(() => client.sync.state.pending).toBe(1)
  const stateOfNextUser = async () => {
    const { sync } = await device.start(undefined, { token: tokenOf('next') })
    await expect.poll(() => sync.state.ready).toBe(true)
    return sync.state
  }
  return { node, device, stateOfNextUser }
}

test("copies move from the storage of a new token to their user's own", async () => {
  const { node, device, stateOfNextUser } = await withNewToken()
  await node.startEmpty()
  await device.visit(node)
  expect((await stateOfNextUser()).setAside).toBe(0)
  await device.visit(node)
  await node.recover('--overwrite')
  expect(await node.dataAt('notes/1')).toBe(99)
})

test("conflict reports move from the storage of a new token to their user's own", async () => {
  const { node, device, stateOfNextUser } = await withNewToken()
  const offline = await device.start()
  await node.state.set('notes/1', 'unseen')
  await later()
  await offline.set('notes/1', 'mine')
  await device.visit(node)
  expect((await stateOfNextUser()).conflicts).toEqual([])
  expect((await device.visit(node)).sync.state.conflicts).toMatchObject([{ path: 'notes/1' }])
})

test('a recovery fails if its device leaves before a file has arrived', async () => {
  const [node, device] = [await LoneNode.open(), tablet({ keep })]
  let client = await device.visit(node)
  await client.set('notes/1', { photo: await client.files.put(photo().blob) })
  await client.sync.caughtUp()
  await node.startEmpty()
  vi.stubGlobal('fetch', () => Promise.reject(new TypeError('fetch failed')))
  onTestFinished(() => void vi.unstubAllGlobals())
  client = await device.visit(node)
  const recovering = node.recover()
  await expect.poll(() => client.sync.state.setAside).toBe(0)
  await client.close()
  expect(await recovering).toMatchObject(said(1, /^no file\tnotes\/1/m))
})

// A client of 0.6.0 does not report which versions it has edited, so the node must recognise the Yjs entry.
test.for([
  ['this version', WebSocket],
  ['0.6.0', SocketWithoutEdits],
] as const)(
  '--overwrite keeps what an open editor has written since the loss, with a client of %s',
  async ([, WebSocket]) => {
    const node = await LoneNode.open()
    const options = { offline: 'app', keep: [GLOB], directory: scratchDir(), WebSocket }
    const client = connect(node.url, options)
    onTestFinished(async () => void (await client.close()))
    await client.sync.caughtUp()
    const editor = await open(client)
    await editor.save('before')
    const port = Number(new URL(node.url).port)
    await node.server.close()
    await expect.poll(() => client.sync.state.online).toBe(false)
    await editor.save(' during')
    await node.startEmpty({ port })
    await client.sync.caughtUp()
    await editor.save(' after')
    await editor.provider.destroy()
    expect(await node.recover('--overwrite')).toMatchObject(
      said(0, /^No connected device has a copy/),
    )
    expect(await textAt(node.server)).toBe('before during after')
  },
)
