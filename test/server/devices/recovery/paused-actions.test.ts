import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { defineAction, runAction } from '../../../../src/client.ts'
import type { ServerOptions } from '../../../../src/index.ts'
import { scratchDir } from '../../../cli/command.ts'
import { run } from '../../../cli/in-process.ts'
import { ALL_IS_WELL, Office } from '../../../cli/office.ts'
import { connected } from '../../../client/connected.ts'
import { dataOf, tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { EVERY_VERB, LoneNode, said } from './scene.ts'

const book = defineAction<{ 'seats/*': { by: string } }>()({
  async run(read, { seat }: { seat: string }, { principal = '', refuse }) {
    if (await read.get(`seats/${seat}`)) refuse(`${seat} is taken`)
    return [{ op: 'set', path: `seats/${seat}`, data: { by: principal } }]
  },
})

const actions = { 'book/*': book }
const keep = ['seats/*']
const PAUSED = { code: 'SKERRY_ACTIONS_PAUSED', status: 503 }

const resume = (node: LoneNode, ...flags: string[]) => node.ask('recover', '--resume', ...flags)
const call = (node: LoneNode, seat = 'a') => node.state.push('book/*', { seat })
const count = (node: LoneNode) =>
  node.state.transaction(() => [{ op: 'push', path: 'invoices/*', data: { number: 1 } }])

const refused = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) as string })

async function restored(options: ServerOptions) {
  const node = await LoneNode.open(options)
  await node.state.set('notes/1', 'in the backup')
  const restore = await node.backup()
  await restore()
  return node
}

/** Ada has booked a seat after the backup, and Bob then books it offline. */
async function seatOnTwoDevices() {
  const clerk = [
    { verbs: ['read'], paths: keep },
    { verbs: ['write'], paths: ['book/*', 'notes/*'] },
  ]
  const watcher = [{ verbs: ['admin', 'read'] }]
  const tokenFile = await tokenFileOf({ boss: EVERY_VERB, ada: clerk, bob: clerk, watcher })
  const node = await LoneNode.open({ tokenFile, actions })
  const ada = tablet({ keep, token: tokenOf('ada') })
  const bob = tablet({ keep, token: tokenOf('bob') })
  for (const device of [ada, bob]) await device.visit(node)
  // A stop saves the list of devices.
  await node.start()
  const restore = await node.backup()
  await runAction(await ada.visit(node), 'book/*', book, { seat: 'a' })
  await ada.visit(node)
  await runAction(await bob.start(), 'book/*', book, { seat: 'a' })
  await restore()
  return { node, ada, bob }
}

test('a restored node gives no seat out twice: the call waits until the lost booking is back', async () => {
  const { node, ada, bob } = await seatOnTwoDevices()
  await (await bob.start()).set('notes/1', 'after the call')
  const waiting = await bob.start(node)
  await expect.poll(() => waiting.sync.state.lastError).toMatchObject(PAUSED)
  expect(waiting.sync.state).toMatchObject({ pending: 2, refused: [] })
  expect(await node.state.keys()).toEqual([])
  expect(await node.status()).toMatch(/paused its actions .*skerry recover --resume/)
  expect(await resume(node)).toMatchObject(refused(/Not seen since the restore: 1 device of ada/))

  await ada.visit(node)
  expect(await resume(node)).toMatchObject(refused(/Devices have set 1 copy aside/))
  expect(await node.recover('--trust', 'ada')).toMatchObject(said(0, /1 added[^]*recover --resume/))
  expect(await resume(node)).toMatchObject(said(0, /run again/))

  const { sync } = await bob.visit(node)
  expect(sync.state.refused).toMatchObject([{ error: { message: 'a is taken' } }])
  expect(dataOf(await node.state.list('seats/*'))).toEqual({ a: { by: 'ada' } })
  expect(await node.dataAt('notes/1')).toBe('after the call')
})

test('a device whose own call waits still returns its lost entries', async () => {
  const { node, ada } = await seatOnTwoDevices()
  await runAction(await ada.start(), 'book/*', book, { seat: 'b' })
  const { sync } = await ada.start(node)
  await expect.poll(() => sync.state.lastError).toMatchObject(PAUSED)
  expect(await node.recover('--trust', 'ada')).toMatchObject(said(0, /^added\tseats\/a/))
  expect(await resume(node, '--force')).toMatchObject(said(0, /run again/))
  await ada.visit(node)
  expect(await node.state.keys('seats/*')).toEqual(['seats/a', 'seats/b'])
})

test('a resume waits for a device that has connected, and has yet to report its copies', async () => {
  class Stalling extends WebSocket {
    override send(text: string): void {
      if (!text.includes('"path":"offer"')) super.send(text)
    }
  }
  const { node, ada, bob } = await seatOnTwoDevices()
  await bob.start(node)
  await ada.start(node, { WebSocket: Stalling })
  await expect.poll(() => node.server.status().unseenDevices).toBeUndefined()
  expect(await resume(node)).toMatchObject(refused(/A device is still comparing/))
})

test('a resume waits for a follower to link, and for the recovery of its pulled entries', async () => {
  const office = await Office.open()
  const data = scratchDir()
  const shop = await office.shop('shop', { data })
  await office.state.set('prices/lamp', { cents: 1 })
  await office.saysSoon(ALL_IS_WELL)
  const backup = await office.backup()
  await office.state.set('prices/rug', { cents: 2 })
  await office.saysSoon(ALL_IS_WELL)
  await shop.close()
  await office.start(await office.restore(backup), { actions })
  const resumeOffice = () => office.ask('recover', '--resume')
  expect(await resumeOffice()).toMatchObject(refused(/may lack entries of shop/))

  await office.shop('shop', { data })
  expect(await resumeOffice()).toMatchObject(refused(/may lack entries of shop/))
  await office.saysSoon(/recover --from shop/)
  expect(await resumeOffice()).toMatchObject(refused(/may lack entries of shop/))
  await office.ask('recover', '--from', 'shop')
  expect(await resumeOffice()).toMatchObject(said(0, /run again/))
})

test('only an operator who may write everything resumes', async () => {
  const { node } = await seatOnTwoDevices()
  for (const user of ['ada', 'watcher']) {
    const words = ['recover', '--resume', '--force', '--url', node.url]
    expect(await run(words, { SKERRY_TOKEN: tokenOf(user) })).toMatchObject(refused(/FORBIDDEN/))
  }
  await expect(call(node)).rejects.toMatchObject(PAUSED)
})

test('the pause holds for every caller and through a restart, and so does its end', async () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const node = await restored({ actions, logger })
  expect(logger.warn).toHaveBeenCalledWith({}, expect.stringContaining('are paused'))
  await node.start()
  await expect(call(node)).rejects.toMatchObject(PAUSED)
  await expect(count(node)).rejects.toMatchObject(PAUSED)
  await expect(connected(node.url).push('book/*', { seat: 'a' })).rejects.toMatchObject(PAUSED)
  await node.state.set('notes/2', 'a plain write')
  expect(await node.state.keys()).toEqual(['notes/1', 'notes/2'])

  expect(await resume(node, '--json')).toMatchObject(said(0, /^\{"wasPaused":true\}/))
  await call(node)
  await node.start()
  await count(node)
  expect(await node.status()).toContain('All is well')
  expect(await resume(node)).toMatchObject(said(0, /not paused/))
})

test('a node without actions reports the pause only once a transaction has met it', async () => {
  const node = await restored({})
  expect(await node.status()).toContain('All is well')
  expect((await node.recover()).stdout).not.toContain('--resume')
  await expect(count(node)).rejects.toMatchObject(PAUSED)
  expect(await node.status()).toContain('skerry recover --resume')
})

test('actions that an app gets a month after a restore are not paused', async () => {
  const node = await restored({})
  const restoredMs = Date.now()
  vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  vi.setSystemTime(restoredMs + 29 * 86_400_000)
  await node.start(node.data, { actions })
  await expect(call(node)).rejects.toMatchObject(PAUSED)
  vi.setSystemTime(restoredMs + 31 * 86_400_000)
  await node.start()
  await call(node)
})

test('pauseActions pauses a node that was not restored, or lets a restored one run', async () => {
  const node = await LoneNode.open({ actions, pauseActions: true })
  await expect(call(node)).rejects.toMatchObject(PAUSED)
  expect(await node.status()).toContain('restart the node without that option')
  expect(await resume(node, '--force')).toMatchObject(refused(/restart it without that option/))
  await expect(call(node)).rejects.toMatchObject(PAUSED)

  const running = await restored({ actions, pauseActions: false })
  await call(running)
  expect(await running.status()).toContain('All is well')
})

test('a resume with other flags or fields is refused', async () => {
  const node = await restored({ actions })
  for (const flags of [['--resume', '--dry-run'], ['--resume', '--trust', 'ada'], ['--force']])
    expect((await node.ask('recover', ...flags)).code).not.toBe(0)
  for (const fields of [{ resume: true, dryRun: true }, { resume: 1 }, { force: true }]) {
    const body = JSON.stringify(fields)
    const response = await fetch(`${node.url}/_skerry/recover`, { method: 'POST', body })
    expect(await response.text()).toContain("'resume' must be true")
  }
  await expect(call(node)).rejects.toMatchObject(PAUSED)
})
