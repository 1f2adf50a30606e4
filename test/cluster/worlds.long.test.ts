import { expect, test } from 'vitest'
import { RegistryState } from '../../src/cluster/registry/state.ts'
import type { ClaimAnswer, Snapshot } from '../../src/cluster/registry/registry.ts'
import { runDeploys, type Sabotage } from './sim/deploys.ts'
import { runClusterScenario } from './sim/scenario.ts'

test('the same seed gives the same trace', async () => {
  for (const seed of [3, 77]) {
    const [once, again] = [await runClusterScenario(seed), await runClusterScenario(seed)]
    expect(again).toEqual(once)
  }
})

/** Gives a slot to whoever asks, held or not. */
class CarelessState extends RegistryState {
  override claim(session: string, version: number, slots: readonly number[]): ClaimAnswer {
    for (const { session: other } of this.sessions()) {
      if (other !== session) this.release(other, version, slots)
    }
    return super.claim(session, version, slots)
  }
}

/** Takes a silent worker's slots before its lease ends: the beat it saw need not be the latest. */
class HastyState extends RegistryState {
  override commit(
    ...given: Parameters<RegistryState['commit']>
  ): ReturnType<RegistryState['commit']> {
    for (const { session } of this.sessions()) this.closeSession(session)
    return super.commit(...given)
  }
}

/** Does not say that it lost something, so nobody writes back what they know. */
class ForgetfulState extends RegistryState {
  override head(): ReturnType<RegistryState['head']> {
    return { ...super.head(), recovering: false }
  }
}

/** Takes members back, but deals out their slots in another way. */
class ShufflingState extends RegistryState {
  override restore(snapshot: Snapshot): void {
    super.restore({ ...snapshot, owners: snapshot.owners.toReversed() })
  }
}

test.each([
  [CarelessState, 'C1'],
  [HastyState, 'C1'],
  [ForgetfulState, 'C15'],
])('a canary, %o, is noticed', async (StateClass, rule) => {
  for (let seed = 1; seed <= 20; seed++) {
    const { violations } = await runClusterScenario(seed, StateClass)
    if (violations.some((text) => text.includes(rule))) return
  }
  expect.fail(`20 worlds, and no violation of ${rule}`)
})

test('only C15 notices a registry that takes back its members but not their slots', async () => {
  const { violations } = await runClusterScenario(4, ShufflingState)
  expect(violations).toEqual([expect.stringContaining('C15')])
})

test('the same seed gives the same deploys', async () => {
  expect(await runDeploys(3)).toEqual(await runDeploys(3))
})

/** Closes the session as the worker stops, whether or not jobs are finishing. */
const closeEarly: Sabotage = ({ host }, { state }) => {
  for (const { session, worker } of state.sessions()) {
    if (worker === host.name) state.closeSession(session)
  }
}

/** Holds all slots of a stopping worker for as long as a hanging job would. */
const holdAll: Sabotage = ({ worker }) => {
  worker!.on('revoked', ({ waitUntil }) => waitUntil(new Promise(() => {})))
}

/** Goes on reporting the jobs that it had before a stop. */
const hideJobs: Sabotage = ({ cluster }) => {
  const status = cluster.status()
  cluster.status = () => status
}

test.each([
  [closeEarly, 'C20'],
  [holdAll, 'C21'],
  [hideJobs, 'C22'],
])('a broken stop, %o, is noticed', async (sabotage, rule) => {
  for (let seed = 1; seed <= 20; seed++) {
    const { violations } = await runDeploys(seed, sabotage)
    if (violations.some((text) => text.includes(rule))) return
  }
  expect.fail(`20 worlds, and no violation of ${rule}`)
})
