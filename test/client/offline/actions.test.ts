import { expect, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { runAction } from '../../../src/client.ts'
import { outcome, tokenOf } from '../../features/files/scene.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { EVERY_VERB, LoneNode, said } from '../../server/devices/recovery/scene.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { tablet } from './tablet.ts'
import { book, pay, keep, CLERK, cinema, shownBy, refusedOf } from './actions-scene.ts'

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
