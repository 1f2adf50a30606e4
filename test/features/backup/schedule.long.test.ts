import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { resolveSettings } from '../../../src/cli/settings.ts'
import { createServer } from '../../../src/index.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { datedName } from '../../../src/features/backup/server/rotation.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { SkippingClock } from '../../state/feed/scene.ts'
import { containing } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'
import { ageInHours, DAY_MS, HOUR_MS, ScheduledNode } from './scene.ts'

/** A node with a peer may start empty beside its backups. */
const withPeer = async () => ({ peers: [(await runningNode()).url] })

const check = ({ server }: ScheduledNode) => run(['status', '--check', '--url', server.url])

test('a node backs up at each interval, rotates, and after a start makes up only a run that is due', async () => {
  const node = await new ScheduledNode().start({ keep: 2 })
  await node.next()
  const second = await node.next(DAY_MS)
  await node.server.state.set('a', 1)
  node.clock.skip(5 * HOUR_MS)
  await node.start({ keep: 2 })
  expect(await check(node)).toMatchObject({ code: 0 })
  expect(await ageInHours(node.server)).toBe(5)
  const third = await node.next(19 * HOUR_MS)
  expect(await node.folders()).toEqual([second, third])

  await node.server.close()
  node.clock.skip(9 * DAY_MS)
  await node.start({ keep: 2 })
  const fourth = await node.next()
  expect(await node.folders()).toEqual([third, fourth])
  await restoreBackup(fourth, (node.data = scratchDir()))
  await node.start({ keep: 1 })
  const restored = await node.next()
  expect(await node.folders()).toEqual([third, fourth, restored])
  expect(await node.server.state.get('a')).toMatchObject({ data: 1 })
  expect(node.findings()).toBe('')
})

test('a backup from a clock that was ahead postpones none', async () => {
  const node = await new ScheduledNode().start()
  renameSync(await node.next(), `${node.dir}/${datedName(new Date('2099-01-01'))}`)
  await node.start()
  await node.next()
  expect(await node.folders()).toHaveLength(2)
})

test('a failed run is a finding until a retry works, and the node serves meanwhile', async () => {
  const node = new ScheduledNode()
  writeFileSync(node.dir, 'no directory')
  await node.start()
  await expect.poll(node.findings).toMatch(/can’t take its scheduled backup: ENOTDIR/)
  expect(await check(node)).toMatchObject({ code: 1, stdout: containing('ENOTDIR') })
  expect(node.log.lines).toContainEqual(['warn', containing('ENOTDIR'), {}])
  await node.server.state.set('a', 1)
  rmSync(node.dir)
  await node.next(60_000)
  expect(await check(node)).toMatchObject({ code: 0 })
})

test('a run that hangs is overdue, none overlaps it, and a shutdown removes its folder', async () => {
  const node = await new ScheduledNode().start({ keep: 1 })
  const [first, { store }] = [await node.next(), node.server]
  let release!: () => void
  const [held, bytes] = [new Promise<void>((resolve) => (release = resolve)), store.backup()]
  const backup = vi.spyOn(store, 'backup').mockImplementation(async function* () {
    await held
    yield* bytes
  })
  node.clock.skip(DAY_MS)
  await expect.poll(() => backup).toHaveBeenCalled()
  expect(node.findings()).toBe('')
  node.clock.skip(DAY_MS)
  expect(await check(node)).toMatchObject({ code: 1 })
  expect(node.findings()).toBe('has stored no scheduled backup for 2 d.')
  expect(await ageInHours(node.server)).toBe(48)
  const closed = node.server.close()
  setImmediate(release)
  await closed
  expect(backup).toHaveBeenCalledOnce()
  expect(await node.folders()).toEqual([first])
})

test('after an empty start, the status and a restore name the last backup of the earlier data', async () => {
  const node = await new ScheduledNode().start({ keep: 1 })
  await node.next()
  await node.server.state.set('a', 1)
  const [good, volume] = [await node.next(DAY_MS), node.data]
  for (let starts = 0; starts < 3; starts++) {
    node.data = scratchDir()
    await node.start({ keep: 1 }, await withPeer())
    await node.next()
    expect(node.findings()).toContain(`The last is ${good}`)
  }
  await node.server.state.set('b', 1)
  const empty = await node.next(DAY_MS)
  await node.start({ keep: 1 })
  expect(await check(node)).toMatchObject({ code: 1, stdout: containing(good) })
  expect((await run(['restore', empty, '--data', scratchDir()])).stderr).toContain(good)

  // The real volume began empty once too, and soon has only backups that are newer than the others.
  node.data = volume
  await node.start({ keep: 1 })
  await node.next()
  const later = await node.next(DAY_MS)
  expect(node.findings()).toBe('')
  expect((await run(['restore', later, '--data', scratchDir()])).stderr).toBe('')
})

test('moving the earlier backups away accepts an empty start', async () => {
  const node = await new ScheduledNode().start()
  const earlier = await node.next()
  node.data = scratchDir()
  await node.start({}, await withPeer())
  await node.next()
  expect(await check(node)).toMatchObject({ code: 1 })
  renameSync(earlier, scratchDir())
  expect(await check(node)).toMatchObject({ code: 0 })
  expect((await run(['restore', await node.next(DAY_MS), '--data', scratchDir()])).stderr).toBe('')
})

test('the restore of a backup without entries is no empty start', async () => {
  const node = await new ScheduledNode().start()
  await restoreBackup(await node.next(), (node.data = scratchDir()))
  await node.start()
  await node.next()
  expect(node.findings()).toBe('')
})

test('without a schedule, a backup by command has an age, and is never a finding', async () => {
  const clock = new SkippingClock()
  const node = await runningNode({}, clock.env)
  expect(await ageInHours(node)).toBeUndefined()
  await run(['backup', scratchDir(), '--url', node.url])
  clock.skip(3 * DAY_MS)
  await expect.poll(() => ageInHours(node)).toBe(72)
  expect(await run(['status', '--check', '--url', node.url])).toMatchObject({ code: 0 })
})

test('flags and variables add to the schedule of a config file', () => {
  const config = `${scratchDir()}/skerry.json`
  writeFileSync(config, JSON.stringify({ backup: { dir: 'b', keep: 3, encryptTo: 'age1x' } }))
  const flags = { config, backupKeep: '5', backupWithUsers: true }
  expect(resolveSettings(flags, { SKERRY_BACKUP_EVERY: '6h' })).toEqual({
    backup: { dir: 'b', keep: 5, every: '6h', encryptTo: 'age1x', withUsers: true },
  })
  expect(() => resolveSettings({ backupKeep: '5' }, {})).toThrow('--backup-dir')
})

test.each([
  [{ dir: undefined }, 'backup.dir'],
  [{ every: 24 }, 'backup.every'],
  [{ every: '0d' }, 'backup.every'],
  [{ keep: 0 }, 'backup.keep'],
  [{ encryptTo: [] }, 'backup.encryptTo'],
  [{ encryptTo: '' }, 'backup.encryptTo'],
  [{ encryptTo: 'AGE-SECRET-KEY-1ABC' }, "'backup.encryptTo' can't be …"],
  [{ withUsers: true }, 'tokenFile'],
  [{ encrypt: 'age1' }, 'backup.encrypt'],
])('the schedule %j is refused', async (given: object, message) => {
  const backup = { dir: scratchDir(), ...given }
  await expect(createServer({ memory: true, backup })).rejects.toThrow(message)
})
