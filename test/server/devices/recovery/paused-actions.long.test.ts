import { writeFileSync } from 'node:fs'
import { expect, test, onTestFinished, vi } from 'vitest'
import { runAction } from '../../../../src/client.ts'
import { dataOf, tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { said, EVERY_VERB, LoneNode } from './scene.ts'
import { book, bookedAfterBackup, PAUSED, refused, resume, actions, keep } from './seats.ts'
import { call, count, restored, startComparing } from './paused-actions-scene.ts'

test('a restored node gives no seat out twice: the call waits until the lost booking is back', async () => {
  const { node, ada, bob, restore } = await bookedAfterBackup()
  await runAction(await bob.start(), 'book/*', book, { seat: 'a' })
  await restore()
  await (await bob.start()).set('notes/1', 'after the call')
  const waiting = await bob.start(node)
  await expect.poll(() => waiting.sync.state.lastError).toMatchObject(PAUSED)
  expect(waiting.sync.state).toMatchObject({ pending: 2, refused: [] })
  expect(await node.state.keys()).toEqual([])
  expect(await node.status()).toMatch(/paused its actions .*skerry recover --resume/)
  expect(await resume(node)).toMatchObject(refused(/Not seen since the restore: 1 device of ada/))

  await ada.visit(node)
  expect(await resume(node)).toMatchObject(refused(/Devices have set 2 copies aside/))
  expect(await node.recover()).toMatchObject(said(0, /2 added[^]*recover --resume/))
  expect(await resume(node)).toMatchObject(said(0, /run again/))

  const { sync } = await bob.visit(node)
  expect(sync.state.refused).toMatchObject([{ error: { message: 'a is taken' } }])
  expect(dataOf(await node.state.list('seats/*'))).toEqual({ a: { by: 'ada' } })
  expect(await node.dataAt('notes/1')).toBe('after the call')
})

test('a device whose own call waits still returns its lost entries', async () => {
  const { node, ada, restore } = await bookedAfterBackup()
  await restore()
  await runAction(await ada.start(), 'book/*', book, { seat: 'b' })
  const { sync } = await ada.start(node)
  await expect.poll(() => sync.state.lastError).toMatchObject(PAUSED)
  expect(await node.recover()).toMatchObject(said(0, /^added\tseats\/a/m))
  expect(await resume(node, '--force')).toMatchObject(said(0, /run again/))
  await ada.visit(node)
  expect(await node.state.keys('seats/*')).toEqual(['seats/a', 'seats/b'])
})

test('the device of an anonymous visitor does not hold up a resume', async () => {
  const tokenFile = await tokenFileOf({})
  const tokens = [{ name: 'boss', token: tokenOf('boss'), rights: EVERY_VERB }]
  const anonymous = [{ verbs: ['read'], paths: keep }]
  writeFileSync(tokenFile, JSON.stringify({ tokens, anonymous }))
  const node = await LoneNode.open({ tokenFile, actions })
  const reporting = tablet({ keep })
  const comparing = tablet({ keep })
  const restore = await node.backup()
  await node.state.set('seats/a', { by: 'hand' })
  for (const device of [reporting, comparing]) await device.visit(node)
  await restore()
  expect((await reporting.visit(node)).sync.state.setAside).toBe(1)
  await startComparing(comparing, node)
  expect(await resume(node)).toMatchObject(said(0, /run again/))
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
