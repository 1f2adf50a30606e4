import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import type { AnyTask } from '../../../src/index.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { DAY, HOUR, MINUTE, openNode, provider } from './scene.ts'
import { note, openWith } from './cron-scene.ts'

// The virtual clock begins at 2026-01-01T00:00Z.

test('missed times become one run, with the first of them', async () => {
  const node = await openWith({})
  await node.step(3 * DAY)
  await node.step(2 * HOUR)
  expect(await node.runs()).toEqual(['01-01T02:00', '01-04T02:00'])
})

test('a clock that steps back commits no time again, and one that ran ahead stops nothing', async () => {
  const node = await openWith({ cron: '* * * * *' })
  for (let minute = 0; minute < 5; minute++) await node.step(MINUTE)
  await node.step(-4 * MINUTE)
  for (let minute = 0; minute < 5; minute++) await node.step(MINUTE)
  expect(await node.runs()).toEqual([1, 2, 3, 4, 5, 6].map((minute) => `01-01T00:0${minute}`))
  await node.step(20 * DAY)
  await node.step(-20 * DAY)
  await node.step(MINUTE)
  await node.step(MINUTE)
  expect((await node.runs()).slice(6)).toEqual(['01-01T00:07', '01-01T00:08'])
})

test('a failure is retried by the next time at the latest, and never given up', async () => {
  const report = provider()
  report.isDown = true
  const node = await openWith({ cron: '* * * * *', effect: report.effect })
  for (let minute = 0; minute < 25; minute++) await node.step(MINUTE)
  expect(report.tries).toHaveLength(25)
  expect(await node.status()).toContain("keep failing, such as 'jobs/nightly'")
  report.isDown = false
  await node.step(MINUTE)
  expect(await node.runs()).toEqual(['01-01T00:01'])
})

test('a new schedule replaces the time of the old one', async () => {
  const data = scratchDir()
  const before = await openWith({}, data)
  await before.server.close()
  const node = await openWith({ cron: '0 5 * * *' }, data, before.clock)
  await node.step(6 * HOUR)
  expect(await node.runs()).toEqual(['01-01T05:00'])
})

test('a new schedule lets a missed run of the old one finish', async () => {
  const data = scratchDir()
  const before = await openWith({}, data)
  await before.server.close()
  before.clock.stepClock(3 * HOUR)
  const report = provider()
  report.isDown = true
  const node = await openWith({ cron: '0 1 * * *', effect: report.effect }, data, before.clock)
  report.isDown = false
  await node.step(MINUTE)
  await node.step(DAY)
  expect(await node.runs()).toEqual(['01-01T02:00', '01-02T01:00'])
})

test('a clock that starts in 1970 begins nothing until it is set', async () => {
  const clock = new VirtualEnv()
  const nowMs = Date.parse('2026-01-01')
  clock.stepClock(MINUTE - nowMs)
  const tasks = { 'jobs/nightly': { cron: '0 2 * * *', timeZone: 'UTC', run: note } }
  const node = await openNode({ tasks }, clock)
  await expect(node.step(0)).rejects.toThrow("the node's clock is not set")
  expect(await node.state.keys()).toEqual([])
  await node.step(nowMs)
  await node.step(2 * HOUR)
  expect(await node.state.list('runs/*')).toMatchObject([{ data: '01-01T02:00' }])
})

test.for([
  { days: 1, setsTask: true, isHeld: false },
  { days: 2, setsTask: true, isHeld: true },
  { days: 2, setsTask: false, isHeld: false },
  { days: 1, setsTask: true, isHeld: false, isRetried: true },
  { days: 2, setsTask: true, isHeld: true, isRetried: true },
])(
  'a restored cron is in doubt if it sets tasks for several lost times (%j)',
  async ({ days, setsTask, isHeld, isRetried }) => {
    const bank = provider()
    const run: AnyTask['run'] = (_read, _data, { now }) => [
      {
        op: 'set',
        path: `${setsTask ? 'charges' : 'notes'}/${Math.floor(now / DAY)}`,
        data: { dueAt: 0 },
      },
    ]
    const tasks = {
      'jobs/nightly': { cron: '0 2 * * *', timeZone: 'UTC', run },
      'charges/*': { effect: bank.effect },
    }
    const lost = await openNode({ memory: false, data: scratchDir(), tasks })
    await lost.step(0)
    const backup = join(scratchDir(), 'backup')
    await lost.ask('backup', backup)
    for (let day = 0; day < days; day++) await lost.step(DAY)
    await lost.server.close()
    const keys = bank.keys()

    const data = scratchDir()
    vi.useFakeTimers({ toFake: ['Date'], now: lost.now() })
    await restoreBackup(backup, data).finally(() => vi.useRealTimers())
    const node = await openNode({ memory: false, data, tasks }, lost.clock)
    if (isRetried) await node.ask('task', 'retry', 'jobs/nightly')
    expect(await node.ask('recover', '--resume')).toMatchObject({ code: 0 })
    await node.step(0)
    expect(bank.keys()).toEqual(keys)
    expect((await node.status()).includes('may have run several times')).toBe(isHeld)

    if (isHeld) await node.ask('task', 'retry', 'jobs/nightly')
    await node.step(0)
    expect(await node.dataAt('jobs/nightly')).toMatchObject({ dueAt: node.now() + 2 * HOUR })
  },
)
