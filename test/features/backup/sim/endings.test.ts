import { expect, test } from 'vitest'
import type { Bucket } from '../../../../src/features/backup/continuous/bucket.ts'
import type { Process } from '../../../../src/sim/process.ts'
import { simulate } from '../../../../src/sim/scenario.ts'
import type { World } from '../../../../src/sim/world.ts'
import { MemoryBucket, RemoteBucket } from './bucket.ts'
import { fingerprint, restore } from './data.ts'
import { HOUR_MS, Machine, readClock } from './machine.ts'

/** A bucket that takes longer for a file than for a segment. */
class SlowFilesBucket extends RemoteBucket {
  override connect(process: Process): Bucket {
    const bucket = super.connect(process)
    return {
      ...bucket,
      async put(name, bytes) {
        if (name.startsWith('files/')) await new Promise<void>((done) => process.at(1000, '', done))
        return bucket.put(name, bytes)
      },
    }
  }
}

async function start(world: World) {
  const bucket = new SlowFilesBucket(world)
  const node = new Machine({ world, bucket, defect: undefined, boundaries: [] }, 'node')
  await node.start()
  await world.run(60_000)
  const { env } = node.running!
  const restoreTo = (atMs?: number) => restore(env, new MemoryBucket(bucket.objects), { atMs })
  return { node, restoreTo }
}

async function play(run: (world: World) => Promise<void>): Promise<void> {
  const { violation } = await simulate({ name: 'endings', summary: '', run }, 1)
  expect(violation).toBeUndefined()
}

test('a clean stop waits for a file that is slower than the last write', () =>
  play(async (world) => {
    const { node, restoreTo } = await start(world)
    await node.attachFile()
    await node.stop()
    const { volume } = await restoreTo()
    expect([...volume.list()]).toEqual([...node.files.keys()])
  }))

test('crashes that are an hour apart are no crash loop, so each time before them can be restored', () =>
  play(async (world) => {
    const { node, restoreTo } = await start(world)
    const states = new Map<number, string>()
    for (let crashes = 0; crashes < 10; crashes++) {
      await node.write(true)
      await world.run(HOUR_MS)
      states.set(readClock(world), fingerprint(node.engines))
      await world.run(1000)
      node.kill()
      await node.start()
    }
    await world.run(60_000)
    for (const [atMs, state] of states)
      expect(fingerprint((await restoreTo(atMs)).engines)).toBe(state)
  }))

test.for(['runs', 'starts after a crash', 'starts after a stop'])(
  'a restore to a time goes past the segments of a clock that was fast while the node %s',
  (when) =>
    play(async (world) => {
      const { node, restoreTo } = await start(world)
      if (when === 'starts after a crash') node.kill()
      if (when === 'starts after a stop') await node.stop()
      node.clock.step(2 * HOUR_MS)
      if (when !== 'runs') await node.start()
      for (let writes = 0; writes < 3; writes++) {
        await node.write(true)
        await world.run(20_000)
        node.clock.set()
      }
      const atMs = readClock(world)
      const state = fingerprint(node.engines)
      await node.write(true)
      await world.run(10_000)
      expect(fingerprint((await restoreTo(atMs)).engines)).toBe(state)
    }),
)

test('a restore to a time takes no later writes from a clock that was slow after it', () =>
  play(async (world) => {
    const { node, restoreTo } = await start(world)
    const atMs = readClock(world)
    const state = fingerprint(node.engines)
    for (const stepMs of [0, -2 * HOUR_MS]) {
      node.clock.step(stepMs)
      await node.write(true)
      await world.run(10_000)
    }
    expect(fingerprint((await restoreTo(atMs)).engines)).toBe(state)
  }))
