import { expect, test, vi } from 'vitest'
import type { ListedDevice } from '../../../../src/core/devices.ts'
import { scratchDir } from '../../../cli/command.ts'
import { run } from '../../../cli/in-process.ts'
import { ALL_IS_WELL, Office } from '../../../cli/office.ts'
import { connected } from '../../../client/connected.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { LoneNode, said } from './scene.ts'
import { actions, bookedAfterBackup, PAUSED, refused, resume } from './seats.ts'
import { call, count, restored, startComparing } from './paused-actions-scene.ts'

test('a resume waits for the known devices, and for the recovery of their copies', async () => {
  const { node, ada, bob, restore } = await bookedAfterBackup()
  await restore()
  await bob.start(node)
  expect(await resume(node)).toMatchObject(refused(/Not seen since the restore: .*ada/))
  await ada.visit(node)
  expect(await resume(node)).toMatchObject(refused(/Devices have set 2 copies aside/))
  await expect(call(node)).rejects.toMatchObject(PAUSED)
  expect(await resume(node, '--force')).toMatchObject(said(0, /run again/))
  await call(node, 'b')
})

test('a resume waits for a device that has connected, and has yet to report its copies', async () => {
  const { node, ada, bob, restore } = await bookedAfterBackup()
  await restore()
  await bob.start(node)
  await startComparing(ada, node)
  expect(await resume(node)).toMatchObject(refused(/A device is still comparing/))
})

test('a resume waits for a device whose report the node has failed to store', async () => {
  const { node, ada, bob, restore } = await bookedAfterBackup()
  await restore()
  await bob.visit(node)
  const saving = vi.spyOn(node.server.store, 'saveNotes').mockRejectedValue(new Error('disk full'))
  // The seat, and the seal of its call.
  expect((await ada.visit(node)).sync.state.setAside).toBe(2)
  expect(await resume(node)).toMatchObject(refused(/Not seen since the restore: 1 device of ada/))

  saving.mockRestore()
  await ada.visit(node)
  await expect.poll(() => resume(node)).toMatchObject(refused(/paused. Devices .* aside. At least/))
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
  const { node, restore } = await bookedAfterBackup()
  await restore()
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

test('a resume waits for a device that has left before it reported its copies', async () => {
  const { node, ada, bob, restore } = await bookedAfterBackup()
  const connectedUsers = async () => {
    const { stdout } = await node.ask('devices', '--json')
    const { devices } = JSON.parse(stdout) as { devices: ListedDevice[] }
    return devices.filter((device) => device.connected).map(({ user }) => user)
  }
  await restore()
  await bob.visit(node)
  await startComparing(ada, node)
  await expect.poll(connectedUsers).toContain('ada')
  await ada.start()
  await expect.poll(connectedUsers).toEqual(['bob'])
  expect(await resume(node)).toMatchObject(refused(/Not seen since the restore: 1 device of ada/))

  await ada.visit(node)
  await expect.poll(() => node.server.status().unseenDevices).toBeUndefined()
})
