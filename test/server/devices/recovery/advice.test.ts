import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { restoreBackup } from '../../../../src/assembly/restore.ts'
import { scratchDir } from '../../../cli/command.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { markersIn } from '../../../support/markers.ts'
import { EVERY_VERB, keep, later, LoneNode, said } from './scene.ts'

test('--dismiss discards only the copies that were listed as not recoverable', async () => {
  const node = await LoneNode.open()
  const [ada, bob] = [tablet({ keep: ['ada/*'] }), tablet({ keep: ['bob/*'] })]
  for (const path of ['ada/1', 'bob/1', 'bob/2']) await node.state.set(path, 'a day of work')
  for (const device of [ada, bob]) await device.visit(node)
  await node.startEmpty()
  for (const path of ['ada/1', 'bob/1']) await node.state.set(path, 'typed again')
  const { sync } = await ada.visit(node)
  expect(await node.status()).toMatch(/discard them with --dismiss/)
  expect(await node.recover('--dismiss', '--dry-run')).toMatchObject(said(0, /1 dropped/))
  expect(sync.state.setAside).toBe(1)

  await bob.visit(node)
  expect(await node.recover('--dismiss')).toMatchObject(said(1, /1 dropped, 1 conflict, 1 skipped/))
  expect(markersIn(ada.directory, ['a day of work'])).toEqual([])
  expect(await node.recover('--dismiss')).toMatchObject(said(1, /1 dropped, 1 skipped/))
  expect(await node.recover()).toMatchObject(said(0, /^added\tbob\/2\nDone/))
  expect(await node.status()).toContain('All is well')
})

test('a first --dismiss discards nothing, although two devices have the same copy', async () => {
  const [node, devices] = [await LoneNode.open(), [tablet({ keep }), tablet({ keep })]]
  await node.state.set('notes/1', 'a day of work')
  for (const device of devices) await device.visit(node)
  await node.startEmpty()
  await node.state.set('notes/1', 'typed again')
  for (const device of devices) await device.visit(node)
  expect(await node.recover('--dismiss')).toMatchObject(said(1, /Done: 2 conflict/))
  expect(await node.recover('--dismiss')).toMatchObject(said(0, /Done: 2 dropped/))
})

test('requests that would both take and discard copies are refused', async () => {
  const { server } = await LoneNode.open()
  for (const fields of [
    ...['drop', 'overwrite', 'foreign'].map((name) => ({ dismiss: true, [name]: true })),
    { dismiss: true, trust: ['ada'] },
    { foreign: true, drop: true },
    { dismiss: 'no' },
    { foreign: 'no' },
  ]) {
    const body = JSON.stringify({ devices: true, ...fields })
    const response = await fetch(`${server.url}/_skerry/recover`, { method: 'POST', body })
    expect(await response.text()).toContain('goes without')
  }
})

const reading = async (paths: string[]) => ({
  tokenFile: await tokenFileOf({ boss: EVERY_VERB, bob: [{ verbs: ['read'], paths }] }),
})

async function teamMember() {
  const [node, bob] = [await LoneNode.open(await reading(keep)), tablet({ token: tokenOf('bob') })]
  await node.state.set('notes/1', 'for the team')
  await bob.visit(node, { keep })
  const copiesAfterLeaving = async (data = node.data) => {
    await node.start(data, await reading(['other/*']))
    return (await bob.visit(node)).sync.state.setAside
  }
  return { node, bob, copiesAfterLeaving }
}

test("after moves that lose nothing, a former team's entries leave the device", async () => {
  const { node, bob, copiesAfterLeaving } = await teamMember()
  for (let moves = 0; moves < 2; moves++) await (await node.backup())()
  expect(await copiesAfterLeaving()).toBe(0)
  expect(await node.status()).toContain('All is well')
  expect(await (await bob.start()).get('notes/1').catch(() => null)).toBeFalsy()
})

test('a device that is one change ahead of the backup keeps them, whatever the node has written since', async () => {
  const { node, bob, copiesAfterLeaving } = await teamMember()
  const restore = await node.backup()
  await node.state.set('notes/1', 'a day of work')
  await bob.visit(node, { keep })
  await restore()
  for (const n of [1, 2]) await node.state.set('other/1', n)
  await (
    await node.backup()
  )()
  expect(await copiesAfterLeaving()).toBe(1)
})

test('a device keeps them if the backup names damaged records', async () => {
  const { node, copiesAfterLeaving } = await teamMember()
  const [backup, data] = [join(scratchDir(), 'backup'), scratchDir()]
  await node.server.backupTo(backup)
  const file = join(backup, 'backup.json')
  writeFileSync(file, readFileSync(file, 'utf8').replace('{', '{"damaged":["notes/1"],'))
  await restoreBackup(backup, data)
  expect(await copiesAfterLeaving(data)).toBe(1)
})

test('copies that are set aside outlast a move with an outdated token file', async () => {
  const { node, bob, copiesAfterLeaving } = await teamMember()
  await node.startEmpty()
  await bob.visit(node)
  await (
    await node.backup()
  )()
  await copiesAfterLeaving()
  expect(await node.recover()).toMatchObject(said(1, /^skipped\tnotes\/1/))
})

test.each([
  ['--foreign', 'test data'],
  ['--dismiss', null],
])('the copies of a test node wait for %s', async (flag, result) => {
  const [production, laptop] = [await LoneNode.open(), tablet({ keep })]
  await production.state.set('notes/real', 1)
  await later()
  await (await laptop.visit(await LoneNode.open())).set('notes/test', 'test data')
  await production.start()
  // An import does not hide the data that the node had before.
  await fetch(`${production.url}/_skerry/import`, { method: 'POST', body: '' })
  await laptop.visit(production)
  expect(await production.status()).toMatch(/has devices with entries of another node.*--foreign/)
  expect(await production.recover('--overwrite')).toMatchObject(said(1, /^skipped.*--foreign/))
  expect(await production.recover(flag)).toMatchObject({ code: 0 })
  expect(await production.dataAt('notes/test')).toBe(result)
})

/** A node with a price that one device keeps. The result's `goBack` returns to the price of 280. */
async function priced(way: 'backup' | 'snapshot') {
  const node = await LoneNode.open()
  const device = tablet({ keep })
  await node.state.set('notes/price', 280)
  await device.visit(node)
  const goBack = await node[way]()
  async function showPrice(cents: number): Promise<void> {
    await node.state.set('notes/price', cents)
    await (await device.visit(node)).close()
  }
  return { node, device, goBack, showPrice }
}

test.for(['backup', 'snapshot'] as const)(
  'after going back to a %s, a drop before any device has connected discards their copies',
  async (way) => {
    const { node, device, goBack, showPrice } = await priced(way)
    await node.start()
    await showPrice(0)
    await goBack()
    expect(await node.recover('--drop')).toMatchObject({ code: 0 })
    await node.start()
    const client = await device.visit(node)
    expect(client.sync.state.setAside).toBe(0)
    expect(await client.get('notes/price')).toMatchObject({ data: 280 })
    expect(await node.status()).toContain('All is well')
  },
)

test('a drop spares the copies of a later loss', async () => {
  const { node, device, goBack, showPrice } = await priced('backup')
  await showPrice(0)
  await goBack()
  await node.recover('--drop')
  const restore = await node.backup()
  await showPrice(300)
  await restore()
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(0, /1 changed/))
  expect(await node.dataAt('notes/price')).toBe(300)
})

test('a drop spares the work of a later start on the earlier data', async () => {
  const { node, device, goBack, showPrice } = await priced('backup')
  await goBack()
  await node.recover('--drop')
  const withDrop = node.data
  await later()
  await goBack()
  await showPrice(300)
  await node.start(withDrop)
  expect((await device.visit(node)).sync.state.setAside).toBe(1)
})
