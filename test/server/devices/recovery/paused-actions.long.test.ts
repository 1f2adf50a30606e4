import { expect, test } from 'vitest'
import { runAction } from '../../../../src/client.ts'
import { dataOf } from '../../../client/offline/tablet.ts'
import { said } from './scene.ts'
import { book, bookedAfterBackup, PAUSED, refused, resume } from './seats.ts'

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
