import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { emptied, granting, keep, later, LoneNode, said } from './scene.ts'

/** Connects a device, and cuts it off once it has stored and reported its copies. Resolves to its offers. */
async function compareHalfway(device: ReturnType<typeof tablet>, node: LoneNode) {
  const offers: string[] = []
  let isCut = false
  class Breaking extends WebSocket {
    override send(text: string): void {
      isCut ||= text.includes('"op":"get"')
      if (isCut) return this.terminate()
      if (text.includes('"path":"offer"')) offers.push(text)
      super.send(text)
    }
  }
  await device.start(node, { WebSocket: Breaking })
  await expect.poll(() => isCut).toBe(true)
  return offers
}

test('a second loss that interrupts a comparison sets no version aside twice', async () => {
  const { node, device } = await emptied()
  await compareHalfway(device, node)
  await node.startEmpty()
  expect((await device.visit(node)).sync.state.setAside).toBe(1)
  expect(await node.recover()).toMatchObject(said(0, /1 added/))
  expect(await node.dataAt('notes/1')).toBe('a day of work')
})

test('a repeated comparison counts each conflict once', async () => {
  const node = await LoneNode.open()
  const device = tablet({ keep })
  for (const path of ['notes/1', 'notes/2']) await node.state.set(path, 'lost')
  await device.visit(node)
  await node.startEmpty()
  await compareHalfway(device, node)
  await node.startEmpty()
  await later()
  await node.state.set('notes/1', 'created anew')
  await compareHalfway(device, node)
  const status = await node.status()
  expect(status).toContain('2 copies are set aside')
  expect(status).not.toContain('Only conflicts')
})

test('a repeated comparison stores the latest edit of a copy', async () => {
  const editIn = (offer = '') => /"editedUntil":"?(\d+)/.exec(offer)![1]
  const { node, device } = await emptied()
  await (await device.start()).set('notes/1', 'first edit')
  const first = editIn((await compareHalfway(device, node)).at(-1))
  await (await device.start()).set('notes/1', 'second edit')
  await node.startEmpty()
  const second = editIn((await compareHalfway(device, node)).at(-1))
  expect(second).not.toBe(first)
  const [announcement] = await compareHalfway(device, node)
  expect(editIn(announcement)).toBe(second)
})

test('a repeated comparison does not take an outdated token file for a revocation', async () => {
  const current = await granting(keep)
  const node = await LoneNode.open(current)
  const device = tablet({ keep, token: tokenOf('ada') })
  await node.state.set('notes/1', 'a day of work')
  await device.visit(node)
  await node.startEmpty()
  await compareHalfway(device, node)
  await node.startEmpty(await granting(['other/*']))
  await device.visit(node, { keep: [] })
  await node.start(node.data, current)
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(0, /1 added/))
})
