import { expect, test, vi } from 'vitest'
import { HashTree } from '../../src/core/hash-tree.ts'
import { allowedScopes } from '../../src/server/access/readable.ts'
import { Holder } from '../../src/server/tokens/permissions.ts'
import type { HandoverFile } from '../../src/state/options.ts'
import type { Kept } from '../../src/state/state.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { firstSeed, runCount } from '../support/tiers.ts'
import { scene, type SceneOptions } from './scene.ts'

const DAY_MS = 86_400_000
const ENTRIES = 400

const ALL: Kept = {}
const LOW: Kept = { where: { n: { lt: 300 } } }
const READER = new Holder('ada', [
  { verbs: ['read'], paths: ['a/*'], where: { n: { gte: 1 } }, hide: ['price'] },
])
const SCOPED: Kept = { anyOf: allowedScopes(READER, 'a/*') }

/** A machine whose node can be stopped and started. */
function createMachine(seed = 1) {
  const env = new VirtualEnv(seed)
  const engine = new MemoryEngine()
  const disk: { bytes?: Uint8Array } = {}
  const file: HandoverFile = {
    take() {
      const { bytes } = disk
      delete disk.bytes
      return bytes
    },
    save: async (bytes) => void (disk.bytes = bytes),
  }
  async function start(options: SceneOptions = {}) {
    const node = await scene({ env, engine, handoverFile: file, ...options })
    const scans = vi.spyOn(node.store, 'visit')
    async function stop(lastWrite?: () => Promise<unknown>): Promise<void> {
      await node.pass()
      node.state.close()
      await lastWrite?.()
      await node.state.handOver()
      await node.store.close()
    }
    return { ...node, stop, countScans: () => scans.mock.calls.length }
  }
  return { env, engine, disk, start }
}

type Node = Awaited<ReturnType<ReturnType<typeof createMachine>['start']>>

/** Subscribes as a device does. Resolves once the node has sent the number of entries. */
async function keep({ state, pass }: Node, kept: Kept) {
  const counts: number[] = []
  const subscription = state.keep(
    'a/*',
    {
      bufferedBytes: 0,
      frame({ text }) {
        const { snapshot, data } = JSON.parse(text) as { snapshot: boolean; data: number }
        if (snapshot) counts.push(data)
      },
      ended() {},
    },
    kept,
  )
  for (let steps = 0; counts.length === 0 && steps < 100; steps++) await pass(100)
  return { counts, close: () => subscription.close() }
}

/** Checks a device's view of a list against a read of it. Returns the number of scans that the device has caused. */
async function checkList(node: Node, kept: Kept): Promise<number> {
  const before = node.countScans()
  const device = await keep(node, kept)
  const scans = node.countScans() - before
  const entries = await node.state.list('a/*', kept)
  const expected = new HashTree()
  for (const entry of entries) expected.set(entry.path, entry)
  expect(device.counts).toEqual([entries.length])
  for (const branch of ['', '3', '52', '716']) {
    const held = expected.size(branch).count
    const [answer] = (await node.state.compare('a/*', [[branch, held]], kept))!
    if (typeof answer === 'string') expect(answer).toBe(expected.sums(branch).join(' '))
    else expect(answer!.map(([path]) => path).sort()).toEqual(expected.paths(branch).sort())
  }
  device.close()
  return scans
}

/** Returns a machine whose stopped node has served a device. */
async function createStopped(kept = ALL, options: SceneOptions = {}) {
  const machine = createMachine()
  const node = await machine.start(options)
  await node.fill(ENTRIES)
  expect(await checkList(node, kept)).toBe(1)
  await node.stop()
  return machine
}

test.each([
  ['a whole glob', ALL],
  ['a list with a condition', LOW],
  ['a list under a conditional permission that hides a field', SCOPED],
])('after a restart, %s needs no scan, and has the changes since', async (_, kept) => {
  const node = await (await createStopped(kept)).start()
  await node.state.set('a/1', '{"n":999}')
  await node.state.set('a/399', '{"n":1,"price":2}')
  await node.state.set('a/new', '{"n":2}')
  await node.state.delete('a/2')
  expect(await checkList(node, kept)).toBe(0)
})

test('a tree outlasts a run in which no device has asked for it, and a write during the stop', async () => {
  const machine = await createStopped()
  const idle = await machine.start()
  await idle.state.delete('a/1')
  await idle.stop(() => idle.store.write([{ path: 'a/2', decide: () => '7' }]))
  expect(await checkList(await machine.start(), ALL)).toBe(0)
})

test('a version that becomes visible while the node is down is in the tree', async () => {
  const machine = await createStopped()
  const node = await machine.start()
  await node.take('a/future', machine.env.now() + BigInt(DAY_MS) * 1_000_000n)
  await checkList(node, ALL)
  expect(await node.store.read('a/future')).toBeUndefined()
  await node.stop()
  machine.env.advance(2 * DAY_MS)
  const next = await machine.start()
  await next.pass(1000)
  expect(await next.store.read('a/future')).toBeDefined()
  await checkList(next, ALL)
})

test('a tree is ignored after a run that has left the file alone, even if that wrote nothing', async () => {
  const machine = await createStopped()
  await (await machine.start({ handoverFile: undefined })).stop()
  expect(machine.disk.bytes).toBeDefined()
  expect(await checkList(await machine.start(), ALL)).toBe(1)
})

test('a tree is ignored by a copy of the store from earlier in its run', async () => {
  const machine = await createStopped()
  const node = await machine.start()
  await checkList(node, ALL)
  const copy = machine.engine.copy()
  await node.state.set('a/1', '5')
  await node.stop()
  expect(await checkList(await machine.start({ engine: copy }), ALL)).toBe(1)
})

test.each<[string, (node: Node) => Promise<unknown>]>([
  ['a delete of the glob', ({ state }) => state.delete('a/*')],
  ['a loss', ({ announce }) => announce({ rewound: true })],
  ['a bulk write', ({ announce }) => announce({ bulk: { patterns: ['a/*'], written: [] } })],
  ['changes of over a quarter', ({ fill }) => fill(ENTRIES / 4 + 1)],
])('a tree is ignored after %s', async (_, change) => {
  const node = await (await createStopped()).start()
  await change(node)
  expect(await checkList(node, ALL)).toBe(1)
})

test('a tree is ignored if a deploy adds or removes a read filter', async () => {
  const read = <Entry>(path: string, entry: Entry) => (path === 'a/1' ? undefined : entry)
  const filtered = { filters: { 'a/*': { read } } }
  expect(await checkList(await (await createStopped()).start(filtered), ALL)).toBe(1)
  expect(await checkList(await (await createStopped(ALL, filtered)).start(), ALL)).toBe(1)
})

test('restarts do not keep a tree beyond a week', async () => {
  const machine = await createStopped()
  const scans: number[] = []
  for (let restarts = 0; restarts < 4; restarts++) {
    machine.env.advance(3 * DAY_MS)
    const node = await machine.start()
    scans.push(await checkList(node, ALL))
    await node.stop()
  }
  expect(scans).toEqual([0, 0, 1, 0])
})

test('a running node replaces an inherited tree after a week, and tells its devices to compare', async () => {
  const node = await (await createStopped()).start()
  const device = await keep(node, ALL)
  await node.pass(6 * DAY_MS)
  expect(node.countScans()).toBe(0)
  await node.pass(2 * DAY_MS, DAY_MS)
  expect(node.countScans()).toBe(1)
  expect(device.counts).toEqual([ENTRIES, ENTRIES])
})

test('after random writes, stops and crashes, a device is shown what a read finds', async () => {
  const first = firstSeed()
  for (let seed = first; seed < first + runCount(2, { soak: 200 }); seed++) {
    const machine = createMachine(seed)
    const pick = (count: number) => Math.floor(machine.env.random() * count)
    let node = await machine.start()
    await node.fill(ENTRIES)
    const write = () =>
      node.store.write([
        { path: `a/${pick(450)}`, decide: () => (pick(4) ? `{"n":${pick(400)},"price":1}` : null) },
      ])
    for (let step = 0; step < 60; step++) {
      const kind = pick(10)
      if (kind < 4) await write()
      else if (kind < 8) await checkList(node, [ALL, LOW, SCOPED][pick(3)]!)
      else {
        await node.stop(pick(2) ? write : undefined)
        if (pick(5) === 0) delete machine.disk.bytes
        node = await machine.start()
      }
    }
  }
})
