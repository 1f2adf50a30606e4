import { afterEach, expect, test, vi } from 'vitest'
import { flapping, unforgotten } from '../../src/sim/comebacks.ts'
import { Dialer } from '../../src/sync/link/dialer.ts'
import { KnownPeers } from '../../src/sync/peers/known.ts'
import { expectFoundOut, failures, RUNS } from './seeds.ts'

afterEach(() => void vi.restoreAllMocks())

test.each([flapping, unforgotten])('the scenario $name keeps its rule', async (scenario) => {
  expect(await failures(scenario, RUNS)).toEqual([])
})

test('a node that dials without a pause is detected', () => {
  const ended = Reflect.get(Dialer.prototype, 'ended')
  vi.spyOn(Dialer.prototype, 'ended').mockImplementation(function (this: Dialer, error) {
    ended.call(this, error)
    queueMicrotask(() => this.hurry())
  })
  return expectFoundOut(flapping, 'dials')
})

test('a node that takes old news of forgotten nodes for new is detected', () => {
  const forget = Reflect.get(KnownPeers.prototype, 'forget')
  vi.spyOn(KnownPeers.prototype, 'forget').mockImplementation(function (
    this: KnownPeers,
    id,
    since,
  ) {
    return forget.call(this, id, (this.get(id)?.since ?? since) + 1n)
  })
  return expectFoundOut(unforgotten, 'forgotten')
})
