import { expect, test } from 'vitest'
import { simulate } from '../../../../src/sim/scenario.ts'
import type { World } from '../../../../src/sim/world.ts'
import { MemoryBucket, RemoteBucket } from './bucket.ts'
import { fingerprint, restore } from './data.ts'
import { DAY_MS, HOUR_MS, Machine } from './machine.ts'

/** Starts a node, and lets it take three bases. */
async function start(world: World) {
  const bucket = new RemoteBucket(world)
  const node = new Machine({ world, bucket, defect: undefined, boundaries: [] }, 'node')
  await node.start()
  for (let writes = 0; writes < 10; writes++) await node.write(true)
  await world.run(2 * DAY_MS + HOUR_MS)
  const list = (pattern: RegExp) => [...bucket.objects.keys()].filter((name) => pattern.test(name))
  return {
    bucket,
    node,
    list,
    listBases: () => list(/base-.*\.json$/),
    restoreNow: () => restore(node.running!.env, new MemoryBucket(bucket.objects)),
    restartKeepingLess: async (quota: number) => {
      bucket.quota = quota
      node.kill()
      node.keepForMs = 1000
      await node.start()
      await world.run(600_000)
    },
  }
}

function play(run: (scene: Awaited<ReturnType<typeof start>>, world: World) => Promise<void>) {
  return async () => {
    const scenario = {
      name: 'full',
      summary: '',
      run: async (world: World) => run(await start(world), world),
    }
    expect((await simulate(scenario, 1)).violation).toBeUndefined()
  }
}

test(
  'a shorter keepFor makes room in a full bucket',
  play(async ({ bucket, node, restartKeepingLess, restoreNow }) => {
    await node.write(true)
    await restartKeepingLess(bucket.size)
    expect(node.running!.sender!.behindMs).toBe(0)
    expect(fingerprint((await restoreNow()).engines)).toBe(fingerprint(node.engines))
  }),
)

test(
  'a bucket that takes nothing keeps its last backup',
  play(async ({ node, listBases, restartKeepingLess, restoreNow }, world) => {
    const state = fingerprint(node.engines)
    const last = listBases().at(-1)
    await restartKeepingLess(0)
    await world.run(HOUR_MS)
    expect(listBases()).toEqual([last])
    expect(fingerprint((await restoreNow()).engines)).toBe(state)
  }),
)

test(
  'a full bucket keeps its earlier bases if the last lacks its segment',
  play(async ({ bucket, list, listBases, restartKeepingLess }) => {
    const bases = listBases()
    const [, from] = /base-(\d+)/.exec(bases.at(-1)!)!
    bucket.objects.delete(list(new RegExp(`/log/${from}-`))[0]!)
    await restartKeepingLess(0)
    expect(listBases()).toEqual(bases)
  }),
)

test(
  'a full bucket keeps the old copy of a file that the node has again',
  play(async ({ node, list, restartKeepingLess }, world) => {
    await node.attachFile()
    await world.run(60_000)
    const copies = list(/^files\//)
    const [file] = node.files.keys()
    await node.removeFile()
    await world.run(DAY_MS)
    await node.stop()
    await node.start(false)
    while (!node.files.has(file!)) await node.attachFile()
    await restartKeepingLess(0)
    expect(list(/^files\//)).toEqual(copies)
  }),
)

test(
  'a retention that has failed is repeated before the next base',
  play(async ({ bucket, node, listBases, restartKeepingLess }, world) => {
    bucket.refusesDeletes = true
    await restartKeepingLess(Infinity)
    expect([listBases().length, node.running!.sender!.run!.keptBecause]).toEqual([4, '503'])
    bucket.refusesDeletes = false
    await world.run(HOUR_MS + 60_000)
    expect([listBases().length, node.running!.sender!.run!.keptBecause]).toEqual([1, undefined])
  }),
)
