import { describe, expect, test } from 'vitest'
import type { ClusterOptions } from '../../src/cluster/options.ts'
import { RegistryState } from '../../src/cluster/registry/state.ts'
import { Fleet, LEASE_MS } from './sim/fleet.ts'
import { RegistryServer } from './sim/registry.ts'
import { World } from './sim/world.ts'

const SLOTS = 16
const MONITORS = ['m1', 'm2', 'm3']

/** Three monitors that have agreed on a leader, in virtual time. */
async function monitors(seed: number): Promise<{ world: World; fleet: Fleet; leader: string }> {
  const world = new World(seed)
  const server = new RegistryServer(world, SLOTS, 50, RegistryState)
  const fleet = new Fleet(world, server, SLOTS)
  const starting = Promise.all(MONITORS.map((name) => fleet.start(name, 'monitor')))
  await world.run(LEASE_MS * 4)
  await starting
  return { world, fleet, leader: leaderOf(fleet) }
}

const leaderOf = ({ server }: Fleet) => server.state.head().leadership.monitor

test('a leader that is gone or stands still is followed within two leases', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const { world, fleet, leader } = await monitors(seed)
    expect(MONITORS).toContain(leader)
    const { term } = fleet.server.state.head().leadership
    const { host } = fleet.named(leader)!
    if (seed % 2 === 0) host.crash()
    else host.pause(LEASE_MS * 3)
    await world.run(world.now + LEASE_MS * 2)
    const next = leaderOf(fleet)
    expect(MONITORS.filter((name) => name !== leader)).toContain(next)
    // Who stood still finds itself deposed, and leaves the new leader alone.
    await world.run(world.now + LEASE_MS * 3)
    expect(fleet.server.state.head().leadership).toMatchObject({ monitor: next, term: term + 1 })
  }
})

test('a leader that resigns is followed at the next look of another', async () => {
  const { world, fleet, leader } = await monitors(7)
  void fleet.named(leader)!.cluster.destroy()
  await world.run(world.now + LEASE_MS)
  expect(MONITORS.filter((name) => name !== leader)).toContain(leaderOf(fleet))
})

const WORKERS = ['w1', 'w2', 'w3']

/** Monitors and workers, each slot in the hands of its owner. */
async function working(
  seed: number,
  timing?: ClusterOptions,
): Promise<{ world: World; fleet: Fleet }> {
  const world = new World(seed)
  const server = new RegistryServer(world, SLOTS, 50, RegistryState)
  const fleet = new Fleet(world, server, SLOTS, timing)
  const starting = MONITORS.map((name) => fleet.start(name, 'monitor'))
  starting.push(...WORKERS.map((name) => fleet.start(name, 'worker')))
  await world.run(60_000 + world.between(0, 10_000))
  await Promise.all(starting)
  expect(heldIn(fleet)).toBe(SLOTS)
  return { world, fleet }
}

const heldIn = ({ processes }: Fleet): number =>
  processes
    .filter(({ host }) => !host.crashed)
    .reduce((sum, { worker }) => sum + (worker?.rights().length ?? 0), 0)

test('with default options, others work on the keys of a killed worker within 15 seconds', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const { world, fleet } = await working(seed, {})
    // The machine still runs, so it refuses connections to the killed process.
    fleet.refused = 1
    fleet.named('w1')!.host.crash()
    // A process that works may lead too.
    if (seed % 2 === 0) fleet.named(leaderOf(fleet))!.host.crash()
    expect(heldIn(fleet)).toBeLessThan(SLOTS)
    await world.run(world.now + 15_000)
    expect(heldIn(fleet), `seed ${seed}`).toBe(SLOTS)
  }
})

test('members and slot leases are back within two leases after the registry was emptied', async () => {
  const { world, fleet } = await working(5)
  const { members, owners } = fleet.server.state.read()
  fleet.server.empty()
  await world.run(world.now + LEASE_MS * 2)
  const after = fleet.server.state.read()
  expect(after.members.map(({ id }) => id).sort()).toEqual(members.map(({ id }) => id).sort())
  expect(after.owners).toEqual(owners)
  expect(fleet.server.state.head().recovering).toBe(false)
  expect(heldIn(fleet)).toBe(SLOTS)
})

describe('a planned restart with a grace', () => {
  const GRACE_MS = 120_000

  async function stopped(): Promise<{ world: World; fleet: Fleet; owners: readonly string[] }> {
    const { world, fleet } = await working(3, { restartGraceMs: GRACE_MS })
    const { owners } = fleet.server.state.read()
    const { cluster, host } = fleet.named('w1')!
    const stopping = cluster.stepAside('w1').then(() => cluster.destroy())
    await world.run(world.now + 1_000)
    await stopping
    host.crash()
    return { world, fleet, owners }
  }

  test('a member that is back in time keeps its slots', async () => {
    const { world, fleet, owners } = await stopped()
    await world.run(world.now + GRACE_MS * 0.9)
    expect(fleet.server.state.read().owners).toEqual(owners)
    const starting = fleet.start('w1', 'worker')
    await world.run(world.now + GRACE_MS)
    await starting
    expect(fleet.server.state.read().owners).toEqual(owners)
    expect(heldIn(fleet)).toBe(SLOTS)
  })

  test('a member that is not back by its end has its slots given to others', async () => {
    const { world, fleet } = await stopped()
    await world.run(world.now + GRACE_MS + 1_000)
    expect(fleet.server.state.read().owners).not.toContain('w1')
    expect(heldIn(fleet)).toBe(SLOTS)
  })
})
