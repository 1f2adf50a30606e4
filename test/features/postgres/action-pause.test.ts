import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Server } from '../../../src/index.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { pauseAfterRestore } from '../../../src/state/losses/action-pause.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { dataOf, serverOn } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

const count = ({ state }: Server) =>
  state.transaction(() => [{ op: 'set', path: 'invoices/1', data: 1 }])

test('a server that has run transactions follows the pause and the resume of its store', async () => {
  const name = newName()
  const first = await serverOn(postgres.url, { name })
  const second = await serverOn(postgres.url, { name })
  await count(second)
  await pauseAfterRestore(first.store, machineEnv)
  // A read makes the second server catch up.
  expect(await dataOf(second, 'invoices/*')).toEqual({ 'invoices/1': 1 })
  await expect(count(second)).rejects.toMatchObject({ code: 'SKERRY_ACTIONS_PAUSED' })
  expect(await run(['recover', '--resume', '--url', first.url])).toMatchObject({ code: 0 })
  await expect.poll(() => count(second)).toHaveLength(1)
})

/** A server that keeps running, and a device. `replace` puts a backup in place of its store. */
async function runningWithBackup() {
  const name = newName()
  const backup = scratchDir()
  const data = scratchDir()
  const running = await serverOn(postgres.url, { name })
  const other = await serverOn(postgres.url, { name })
  const device = tablet({ keep: ['notes/*'] })
  await device.visit(other)
  await device.start()
  // A stop saves the list of devices.
  await other.close()
  await dataOf(running, 'notes/*')
  expect(await run(['backup', backup, '--url', running.url])).toMatchObject({ code: 0 })
  expect(await run(['restore', backup, '--data', data])).toMatchObject({ code: 0 })
  const replace = async () => {
    const { epoch } = running.store
    await (await serverOn(postgres.url, { name, data, replace: true })).close()
    await expect.poll(() => running.store.epoch).not.toBe(epoch)
  }
  const listed = async () => (await run(['devices', '--json', '--url', running.url])).stdout
  return { running, device, replace, listed }
}

test('a server that runs through a restore awaits a device until it has compared', async () => {
  const { running, device, replace, listed } = await runningWithBackup()
  await (await device.visit(running)).set('notes/1', 'lost')
  await device.visit(running)
  await device.start()
  await listed()
  await replace()
  class Stalling extends WebSocket {
    override send(text: string): void {
      if (!text.includes('"path":"offer"')) super.send(text)
    }
  }
  await device.start(running, { WebSocket: Stalling })
  await expect.poll(listed).toContain('"connected":true')
  expect(await listed()).toContain('unseenSinceRestore')

  await device.visit(running)
  await expect.poll(listed).not.toContain('unseenSinceRestore')
})
