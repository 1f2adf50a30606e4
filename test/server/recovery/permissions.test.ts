import { expect, test } from 'vitest'
import { tablet } from '../../client/offline/tablet.ts'
import { append, GLOB, textAt } from '../../client/yjs/editor.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { keep, LoneNode, said } from './scene.ts'

const granting = async (paths: string[], verbs = ['read', 'write']) => ({
  tokenFile: await tokenFileOf({
    boss: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
    ada: [{ verbs, paths }],
  }),
})

test('copies from an empty start outlast a restore with an outdated token file', async () => {
  const current = await granting(keep)
  const [node, device] = [await LoneNode.open(current), tablet({ token: tokenOf('ada') })]
  await node.state.set('notes/1', 'a day of work')
  await device.visit(node, { keep })
  await node.startEmpty()
  await device.visit(node, { keep })
  await node.startEmpty(await granting(['other/*']))
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(1, /^skipped\tnotes\/1/))
  await node.start(node.data, current)
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(0, /1 added/))
})

test('a text that was edited offline outlasts a restore with an outdated token file', async () => {
  const current = await granting([GLOB])
  const [node, device] = [await LoneNode.open(current), tablet({ token: tokenOf('ada') })]
  await append(await device.visit(node), 'online')
  await append(await device.start(), ' offline')
  await node.startEmpty(await granting(['other/*']))
  await device.visit(node)
  await node.start(node.data, current)
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(0, /added/))
  expect(await textAt(node.server, tokenOf('boss'))).toBe('online offline')
})

test('the open app of a user who may only write keeps their lost write', async () => {
  const options = await granting(keep, ['write'])
  const node = await LoneNode.open(options)
  const client = await tablet({ token: tokenOf('ada') }).visit(node)
  await client.set('notes/1', 'a report')
  const port = Number(new URL(node.url).port)
  await node.server.close()
  await expect.poll(() => client.sync.state.online).toBe(false)
  await node.startEmpty({ ...options, port })
  await client.sync.caughtUp()
  expect(await node.recover()).toMatchObject(said(1, /^skipped\tnotes\/1/))
  expect(client.sync.state.setAside).toBe(1)
})
