import { expect, test } from 'vitest'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { controlledEffect, HOUR, MINUTE, openNode } from './scene.ts'
import { note, openWith } from './cron-scene.ts'

test.for([
  ['skipped', '2026-03-28T12:00Z', ['03-29T01:00', '03-30T00:30']],
  ['repeated', '2026-10-24T12:00Z', ['10-25T00:30', '10-26T01:30']],
] as const)('a local time that is %s runs once', async ([, from, expected]) => {
  const node = await openWith({ cron: '30 2 * * *', timeZone: 'Europe/Berlin' })
  await node.step(Date.parse(from) - node.now())
  await node.state.delete('runs/*')
  for (let hour = 0; hour < 48; hour++) await node.step(HOUR)
  expect(await node.runs()).toEqual(expected)
})

test.for([
  ['30 2,14 * * *', '2026-03-28T22:00Z', ['03-29T01:00', '03-29T12:30']],
  ['30 2,14 * * *', '2026-10-24T22:00Z', ['10-25T00:30', '10-25T13:30']],
  ['30 1-3 * * *', '2026-10-24T22:00Z', ['10-24T23:30', '10-25T00:30', '10-25T02:30']],
  [
    '*/30 2 * * *',
    '2026-10-24T22:00Z',
    ['10-25T00:00', '10-25T00:30', '10-25T01:00', '10-25T01:30'],
  ],
] as const)(
  'at a change of time, fixed times run once, and intervals follow the clock (%s from %s)',
  async ([cron, from, expected]) => {
    const clock = new VirtualEnv()
    clock.stepClock(Date.parse(from) - Date.parse('2026-01-01'))
    const node = await openWith({ cron, timeZone: 'Europe/Berlin' }, scratchDir(), clock)
    for (let step = 0; step < 36; step++) await node.step(30 * MINUTE)
    expect(await node.runs()).toEqual(expected)
  },
)

test('a time that comes during a run waits for it', async () => {
  const { effect, next, tries } = controlledEffect()
  const node = await openWith({ cron: '* * * * *', effect, timeoutMs: HOUR })
  node.clock.advance(MINUTE)
  const first = await next()
  node.clock.advance(MINUTE)
  await node.state.set('other', 1)
  expect(tries).toHaveLength(1)
  first.resolve(undefined)
  ;(await next(2)).resolve(undefined)
  await node.step(0)
  expect(await node.runs()).toEqual(['01-01T00:01', '01-01T00:02'])
})

test('an operator runs the task at once, and its time still comes; a delete stops nothing', async () => {
  const node = await openWith({})
  await node.step(HOUR)
  expect((await node.ask('task', 'retry', 'jobs/nightly')).stdout).toContain('1 scheduled task')
  await node.step(0)
  await node.state.delete('jobs/nightly')
  await node.step(0)
  await node.step(HOUR)
  expect(await node.runs()).toEqual(['01-01T01:00', '01-01T02:00'])
})

test.for([
  ['is a finding', ['**'], true],
  ['is no finding where its path is not shared', ['orders/*'], false],
] as const)('a recurring task that no node has set %s', async ([, keys, isReported]) => {
  const tasks = { 'jobs/nightly': { cron: '0 2 * * *', timeZone: 'UTC', run: note, runsOn: 'hq' } }
  const node = await openNode({ id: 'office', keys, tasks })
  expect(await node.status()).not.toContain('jobs/nightly')
  node.clock.advance(6 * MINUTE)
  const words = "has no entry of the scheduled task 'jobs/nightly'"
  expect((await node.status()).includes(words)).toBe(isReported)
})
