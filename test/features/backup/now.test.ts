import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { BackupSchedule } from '../../../src/features/backup/server/schedule.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { tokenFileWith, tokenOf } from '../users/fleet.ts'
import { runningNode } from '../../server/running.ts'
import { ScheduledNode } from './scene.ts'

const now = (url: string, ...more: string[]) => run(['backup', '--now', '--url', url, ...more])
const failure = (code: number, text: string) => ({
  code,
  stdout: '',
  stderr: expect.stringContaining(text) as string,
})

/** Makes the next backup wait once it has read the store, until `resume` is called. */
function pauseNextRun({ server: { store } }: ScheduledNode) {
  const backup = store.backup.bind(store)
  const pause = { resume: undefined as (() => void) | undefined }
  const runs = vi.spyOn(store, 'backup').mockImplementationOnce(async function* () {
    yield* backup()
    await new Promise<void>((resolve) => (pause.resume = resolve))
  })
  return { pause, runs }
}

test('--now prints the folder of a new backup, and rotates', async () => {
  const node = await new ScheduledNode().start({ keep: 1 })
  const first = await node.next()
  const { code, stdout, stderr } = await now(node.server.url)
  expect([code, stdout, stderr]).toEqual([0, `${(await node.folders()).join()}\n`, ''])
  expect(existsSync(first)).toBe(false)
  const json: unknown = JSON.parse((await now(node.server.url, '--json')).stdout)
  expect(json).toEqual({ event: 'backup', dir: (await node.folders())[0] })
})

test('--now waits for a scheduled run, and has the writes that this run lacks', async () => {
  const node = await new ScheduledNode().start({ every: '1m' })
  await node.next()
  const { pause, runs } = pauseNextRun(node)
  node.clock.skip(60_000)
  await expect.poll(() => pause.resume).toBeDefined()
  await node.server.state.set('a/1', 1)
  const arrived = vi.fn()
  node.server.app.server.on('request', ({ method }) => void arrived(method))
  const asked = now(node.server.url)
  await expect.poll(() => arrived).toHaveBeenCalledWith('POST')
  await node.server.state.set('a/2', 2)
  expect(runs).toHaveBeenCalledTimes(1)
  pause.resume!()
  const data = scratchDir()
  await restoreBackup((await asked).stdout.trim(), data)
  expect((await (await runningNode({ memory: false, data })).state.get('a/1'))?.data).toBe(1)
})

test('--now does not join another --now that has read the store already', async () => {
  const node = await new ScheduledNode().start()
  await node.next()
  const { pause } = pauseNextRun(node)
  const first = now(node.server.url)
  await expect.poll(() => pause.resume).toBeDefined()
  await node.server.state.set('a/1', 1)
  const takeNow = vi.spyOn(BackupSchedule.prototype, 'takeNow')
  onTestFinished(() => takeNow.mockRestore())
  const second = fetch(`${node.server.url}/_skerry/backup/now`, { method: 'POST' })
  await expect.poll(() => takeNow).toHaveBeenCalled()
  pause.resume!()
  const { dir } = (await (await second).json()) as { dir: string }
  expect((await first).code).toBe(0)
  const data = scratchDir()
  await restoreBackup(dir, data)
  expect((await (await runningNode({ memory: false, data })).state.get('a/1'))?.data).toBe(1)
})

test('--now fails with the cause, and works again once that is fixed', async () => {
  const node = await new ScheduledNode().start()
  await node.next()
  rmSync(node.dir, { recursive: true })
  writeFileSync(node.dir, '')
  expect(await now(node.server.url)).toMatchObject(failure(1, 'ENOTDIR'))
  rmSync(node.dir)
  expect((await now(node.server.url)).code).toBe(0)
})

test('--now has the users, and fails if the backup lacks them', async () => {
  const token = tokenOf('ops')
  const { path: tokenFile } = await tokenFileWith({
    tokens: [{ name: 'ops', token, roles: ['operator'] }],
  })
  const node = await new ScheduledNode().start({ withUsers: true }, { tokenFile })
  const ask = () => now(node.server.url, '--token', token)
  expect(existsSync(`${(await ask()).stdout.trim()}/tokens.json`)).toBe(true)
  writeFileSync(tokenFile, '{')
  expect(await ask()).toMatchObject(failure(1, 'has the data, but no users'))
})

test('--now needs a schedule, and takes no directory or flag for one', async () => {
  const { url } = await runningNode()
  expect(await now(url)).toMatchObject(failure(1, 'set its option backup'))
  expect(await now(url, scratchDir())).toMatchObject(failure(2, 'the node chooses the folder'))
  for (const flag of ['--keep', '--encrypt-to', '--data'])
    expect(await now(url, flag, '1')).toMatchObject(failure(2, 'cannot be used with'))
  expect(await run(['backup', '--url', url])).toMatchObject(
    failure(2, "SKERRY_OPTION_INVALID: missing required argument 'dir'; see skerry backup --help"),
  )
})
