import { expect, test, vi } from 'vitest'
import { newMember } from '../../src/cluster/member.ts'
import { EmbeddedRegistry, supersedeEpochs, TABLE } from '../../src/cluster/registry/embedded.ts'
import { cluster as plugin } from '../../src/cluster/plugin.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { at, started } from './virtual.ts'

const [a, b] = [newMember(at('a'), 1), newMember(at('b'), 1)]
const JOINING = {
  ...{ base: 0, members: [a], left: [], owners: ['a', 'a', 'a', 'a'] },
  moves: [{ from: '', to: 'a', slots: [0, 1, 2, 3] }],
}

/** A closed registry whose member `a` had a lease, and the means to start it again. */
async function stopped(shared = true) {
  const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
  const openStore = () => LocalStore.open(engine, env)
  const first = new EmbeddedRegistry(env, { openStore })
  await first.open(4)
  await first.commit(JOINING)
  await first.openSession('s', 'a')
  await first.claim('s', 1, [0])
  const head = await first.head()
  await first.close()
  const again = async () => {
    const registry = new EmbeddedRegistry(env, { openStore, shared })
    await registry.open(4)
    return registry
  }
  const tamper = async (change: (store: LocalStore) => Promise<unknown>) => {
    const store = await openStore()
    await change(store)
    await store.close()
  }
  return { env, engine, head, again, tamper }
}

test('a registry that restarts whole is the same one, and takes changes while it recovers', async () => {
  const { head, again } = await stopped()
  const registry = await again()
  const now = await registry.head()
  expect(now).toMatchObject({ life: head.life, version: 1, recovering: true, isWhole: true })
  expect([now.run === head.run, now.keysStamp === head.keysStamp]).toEqual([false, false])
  expect(await registry.commit({ ...JOINING, base: 1 })).toBe('done')
  await registry.endRecovery(0, now.run)
  expect(await registry.head()).not.toHaveProperty('isWhole')
})

test('after a restart an old table is still stale, and epochs rise though the clock went back', async () => {
  const { env, again } = await stopped(false)
  const beforeMs = Number(env.now() / 1_000_000n)
  env.stepClock(-86_400_000)
  const registry = await again()
  await registry.openSession('s', 'a')
  expect(await registry.claim('s', 0, [0])).toBe('stale')
  expect(await registry.claim('s', 1, [0])).toMatchObject({
    granted: [{ epoch: expect.toSatisfy((epoch: number) => epoch > beforeMs) as number }],
  })
})

test('a registry from a backup accepts no change, but a newer view, which it keeps on its disk', async () => {
  const { env, again, tamper } = await stopped()
  await tamper((store) => supersedeEpochs(store, env))
  const registry = await again()
  expect(await registry.commit({ ...JOINING, base: 1 })).toBe('recovering')
  const view = { version: 5, members: [b], owners: ['b', 'b', 'b', 'b'], faults: [] }
  await registry.restore({ ...view, run: (await registry.head()).run })
  await registry.close()
  expect(await (await again()).read()).toMatchObject(view)
})

test('a refused checkpoint does not reach the disk', async () => {
  const { again } = await stopped(false)
  const registry = await again()
  const save = () => registry.saveCheckpoint('s', { slot: 0, epoch: 1 }, { key: 'k', text: '1' })
  expect(await save()).toBe('unknown')
  await registry.openSession('s', 'a')
  expect(await save()).toBe('moved')
  await registry.close()
  expect(await (await again()).checkpoint('k')).toBeUndefined()
})

test.each([
  ['restart', 'wipe'],
  ['restart', 'restart', 'restart', 'wipe', 'restart'],
  ['restore', 'wipe'],
  ['restart', 'restore', 'restart', 'restore', 'wipe'],
])('epochs stay at the clock through %s, %s and what follows', async (...steps) => {
  const [env, leaseMs] = [new VirtualEnv(), 1000]
  let engine = new MemoryEngine()
  const openStore = () => LocalStore.open(engine, env)
  for (const step of ['start', ...steps]) {
    if (step === 'wipe') engine = new MemoryEngine()
    if (step === 'restore') {
      const store = await openStore()
      await supersedeEpochs(store, env).then(() => store.close())
    }
    const registry = new EmbeddedRegistry(env, { openStore, shared: true, leaseMs })
    await registry.open(4)
    await passTime(env, leaseMs, leaseMs)
    await registry.endRecovery(0, (await registry.head()).run)
    await registry.openSession('s', 'a')
    const epoch = Number(env.now() / 1_000_000n)
    expect(await registry.claim('s', 0, [0])).toEqual({ granted: [{ slot: 0, epoch }] })
    await registry.close()
  }
})

test('leases that workers brought back to an empty registry are awaited after its next restart', async () => {
  const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
  const options = { openStore: () => LocalStore.open(engine, env), shared: true }
  const emptied = new EmbeddedRegistry(env, options)
  await emptied.open(4)
  await emptied.commit(JOINING)
  await emptied.reassert({ session: 's', worker: 'a' }, [{ slot: 0, epoch: 7 }])
  await emptied.close()
  const restarted = new EmbeddedRegistry(env, options)
  await restarted.open(4)
  expect((await restarted.head()).recovering).toBe(true)
})

test("a restore from an earlier release's backup puts the epochs a year ahead", async () => {
  const { engine, again, tamper } = await stopped(false)
  const earlier = (text: string) => text.replace('"followsClock":true,', '')
  await tamper((store) =>
    store.write([{ path: TABLE, decide: (stored) => earlier(stored!.data!) }]),
  )
  const leastMs = Date.now() + 365 * 86_400_000
  await plugin.restored!(new Map([['cluster', engine]]))
  const registry = await again()
  await registry.openSession('s', 'a')
  expect(await registry.claim('s', 1, [0])).toMatchObject({
    granted: [{ epoch: expect.toSatisfy((epoch: number) => epoch > leastMs) as number }],
  })
})

test('keys are distributed at once while a registry from a backup recovers', async () => {
  const { env, again, tamper } = await stopped()
  await tamper((store) => supersedeEpochs(store, env))
  const { cluster, registry } = await started({ monitor: false }, env, await again())
  const keysIn = vi.spyOn(registry, 'keysIn')
  expect([await cluster.distribute(['k']), keysIn.mock.calls]).toEqual([1, []])
})

test.each([
  ['cluster/members/0061', () => '{}', "member 'a' can't be read"],
  ['cluster/table', (text = '') => text.replace('0-3', '0-9'), "table of slots can't be read"],
])(
  'a damaged %s is reported once, and the registry accepts no change until it has recovered',
  async (path, damaged, told) => {
    const { env, again, tamper } = await stopped()
    await tamper((store) => store.write([{ path, decide: (stored) => damaged(stored!.data!) }]))
    const { cluster, registry, errors, pass } = await started({}, env, await again())
    expect(await registry.commit({ ...JOINING, base: 1 })).toBe('recovering')
    vi.spyOn(registry, 'changesAfter').mockResolvedValue(undefined)
    await Promise.all([cluster.join(at('b')), pass(2000)])
    expect(errors).toEqual([expect.stringContaining(told)])
  },
)

test('the keys of more slots than one write holds outlive a restart, and so does their removal', async () => {
  const { again } = await stopped()
  const slots = Array.from({ length: 1001 }, (_, slot) => slot)
  const keys = (name: string) => new Map(slots.map((slot) => [slot, [`${name}${slot}`]]))
  const registry = await again()
  const counts = [await registry.addKeys(keys('a')), await registry.addKeys(keys('b'))]
  counts.push(await registry.removeKeys(keys('a')))
  await registry.close()
  expect([counts, await (await again()).keysIn(slots)]).toEqual([[1001, 1001, 1001], keys('b')])
})
