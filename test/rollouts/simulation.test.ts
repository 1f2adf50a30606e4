import { afterEach, expect, test, vi } from 'vitest'
import { rolloutScenario } from '../../sim/rollout.ts'
import { Probes } from '../../src/features/rollouts/probes.ts'
import { Trials } from '../../src/features/rollouts/trials.ts'
import { expectFoundOut, failures, RUNS } from '../sim/seeds.ts'

const LONG = { timeout: 900_000 }

afterEach(() => void vi.restoreAllMocks())

test('a rollout to 43 shops is right within 30 s, and never early', LONG, async () => {
  expect(await failures(rolloutScenario(), RUNS)).toEqual([])
})

test('programs that name no version are found out', LONG, async () => {
  await expectFoundOut(rolloutScenario(true), 'rollout-early')
})

test('an office that does not ping its quiet shops is found out', LONG, async () => {
  vi.spyOn(Probes.prototype, 'probe').mockResolvedValue()
  await expectFoundOut(rolloutScenario(), 'rollout-late')
})

test('a trial that waits for only one of its shops is found out', LONG, async () => {
  const begin = Reflect.get(Trials.prototype, 'begin')
  vi.spyOn(Trials.prototype, 'begin').mockImplementation(function (
    this: Trials,
    setting,
    data,
    nodes,
  ) {
    return begin.call(this, setting, data, nodes.slice(0, 1))
  })
  await expectFoundOut(rolloutScenario(), 'rollout-trial')
})
