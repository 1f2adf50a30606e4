import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createCluster } from '../../src/cluster.ts'
import { EmbeddedRegistry, supersedeEpochs } from '../../src/cluster/registry/embedded.ts'
import { newMember } from '../../src/cluster/member.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { runningNode } from '../server/running.ts'
import { registrySuite } from '../../src/testing.ts'
import { LONG_LEASE_MS } from './leases.ts'

const scratch = mkdtempSync(join(tmpdir(), 'skerry-cluster-'))
afterAll(() => rmSync(scratch, { recursive: true }))

describe('registry: embedded, in memory', () => {
  registrySuite({
    test,
    create: async () => ({
      registry: new EmbeddedRegistry(machineEnv),
      other: undefined,
    }),
  })
})

describe('registry: embedded, on a store', () => {
  registrySuite({
    test,
    create: async () => {
      const directory = mkdtempSync(join(scratch, 'suite-'))
      const openStore = async () => LocalStore.open(await openEngine(directory), machineEnv)
      return { registry: new EmbeddedRegistry(machineEnv, { openStore }), other: undefined }
    },
  })
})

test('no slot is granted until its epoch is reserved on the disk', async () => {
  const store = await LocalStore.open(new MemoryEngine(), machineEnv)
  const write = vi.spyOn(store, 'write').mockRejectedValue(new Error('the disk is full'))
  const registry = new EmbeddedRegistry(machineEnv, { openStore: async () => store })
  onTestFinished(() => registry.close())
  await registry.open(4)
  await registry.openSession('session', 'a')
  await expect(registry.claim('session', 0, [0])).rejects.toThrow('the disk is full')
  await expect(registry.claim('session', 0, [0])).rejects.toThrow('the disk is full')
  write.mockReset()
  expect(await registry.claim('session', 0, [0])).toMatchObject({ granted: [{ slot: 0 }] })
  expect(write).toHaveBeenCalledOnce()
})

test('on a disk, members, owners, keys and epochs outlive the process', async () => {
  const options = {
    registry: { directory: join(scratch, 'kept') },
    slots: 64,
    leaseMs: LONG_LEASE_MS,
  }
  const keys = Array.from({ length: 500 }, (_, index) => `key ${index} é`)
  const first = createCluster(options)
  await first.start()
  await first.join({ id: 'a/ü*', address: 'localhost', port: 1, zone: 'x' })
  await first.join({ id: 'b', address: 'localhost', port: 2 })
  await first.distribute(keys)
  await first.release(['key 7 é'])
  await first.worker('a/ü*').start()
  const before = await epochOf(first)
  const owners = keys.map((key) => first.getKeyNode(key))
  await first.destroy()

  const second = createCluster(options)
  await second.start()
  expect(keys.map((key) => second.getKeyNode(key))).toEqual(owners)
  expect(second.members().map(({ id, zone }) => [id, zone])).toEqual([
    ['a/ü*', 'x'],
    ['b', ''],
  ])
  const found = [...(await second.getNodeKeys('a/ü*')), ...(await second.getNodeKeys('b'))]
  expect(found.sort()).toEqual(keys.filter((key) => key !== 'key 7 é').sort())
  expect(await epochOf(second)).toBeGreaterThan(before)
  await second.destroy()
})

test('a shared registry waits for earlier leases after a restart, if it ever granted one', async () => {
  const directory = join(scratch, 'shared')
  const openStore = async () => LocalStore.open(await openEngine(directory), machineEnv)
  const open = async () => {
    const registry = new EmbeddedRegistry(machineEnv, { openStore, shared: true })
    await registry.open(16)
    return registry
  }
  const member = newMember({ id: 'a', address: 'localhost', port: 1 }, 1)
  const moves = [{ from: '', to: 'a', slots: [0] }]
  const change = { base: 0, members: [member], left: [], moves, owners: ['a'] }
  const owners = ['a', ...new Array<string>(15).fill('')]
  const first = await open()
  expect(await first.commit({ ...change, owners })).toBe('done')
  await first.close()
  const second = await open()
  expect((await second.head()).recovering).toBe(false)
  await second.openSession('s', 'a')
  expect(await second.claim('s', 1, [0])).toMatchObject({ granted: [{ slot: 0 }] })
  await second.close()
  const third = await open()
  expect((await third.head()).recovering).toBe(true)
  await third.close()
})

test('a restored registry recovers first, and then grants epochs above those that it lost', async () => {
  const directory = join(scratch, 'restored')
  const openStore = async () => LocalStore.open(await openEngine(directory), machineEnv)
  const open = async () => {
    const registry = new EmbeddedRegistry(machineEnv, { openStore, shared: true })
    await registry.open(16)
    return registry
  }
  // As a backup has it that was taken before any slot was granted.
  const before = await open()
  const owners = ['a', ...new Array<string>(15).fill('')]
  const moves = [{ from: '', to: 'a', slots: [0] }]
  const member = newMember({ id: 'a', address: 'localhost', port: 1 }, 1)
  await before.commit({ base: 0, members: [member], left: [], moves, owners })
  await before.close()
  const store = await openStore()
  const nowMs = Date.now()
  await supersedeEpochs(store, machineEnv)
  await store.close()

  const restored = await open()
  await restored.openSession('s', 'a')
  expect(await restored.claim('s', 1, [0])).toBe('recovering')
  const { run, leadership } = await restored.head()
  const term = await restored.campaign('m', leadership)
  await restored.endRecovery(term!, run)
  await restored.openSession('s', 'a')
  const claimed = await restored.claim('s', 1, [0])
  if (typeof claimed === 'string') throw new Error(claimed)
  expect(claimed.granted[0]!.epoch).toBeGreaterThan(nowMs)
  expect((await restored.read()).owners[0]).toBe('a')
  await restored.close()
})

/** Some epoch that member `b` works with now. */
async function epochOf(cluster: ReturnType<typeof createCluster>): Promise<number> {
  const worker = cluster.worker('b')
  const assigned = new Promise<number>((resolve) =>
    worker.once('assigned', ({ slots }) => resolve(slots[0]!.epoch)),
  )
  await worker.start()
  return assigned
}

test('keys that were added before any member joined outlast a restart', async () => {
  const directory = mkdtempSync(join(scratch, 'keys-'))
  const openStore = async () => LocalStore.open(await openEngine(directory), machineEnv)
  const added = []
  for (let start = 0; start < 2; start++) {
    const registry = new EmbeddedRegistry(machineEnv, { openStore })
    await registry.open(4)
    added.push(await registry.addKeys(new Map([[0, ['feed']]])))
    await registry.close()
  }
  expect(added).toEqual([1, 0])
})

test("a node joins by a registry of one's own, and closes it", async () => {
  const registry = new EmbeddedRegistry(machineEnv)
  const node = await runningNode({ id: 'north', cluster: { registry } })
  await node.joined()
  expect((await registry.read()).members).toMatchObject([{ id: 'north' }])
  expect(node.status().cluster).toMatchObject({ registry: 'custom', state: 'joined' })
  await node.close()
  expect(registry.isOpen).toBe(false)
})
