import { expect, test } from 'vitest'
import { simulate } from '../../../../src/sim/scenario.ts'
import { RemoteBucket } from './bucket.ts'
import { BASE_SEGMENTS, Machine } from './machine.ts'

test.for([
  ['all', 2],
  [undefined, 1],
] as const)(
  'with wait %s, a long log that spans a clean restart leads to %i bases',
  async ([wait, bases]) => {
    const run: Parameters<typeof simulate>[0]['run'] = async (world) => {
      const bucket = new RemoteBucket(world)
      const node = new Machine({ world, bucket, defect: undefined, boundaries: [] }, 'node')
      node.gateMode = wait
      const countBases = () =>
        [...bucket.objects.keys()].filter((name) => /base-.*json$/.test(name)).length
      async function sendSegments(count: number) {
        await node.start()
        await world.run(60_000)
        for (let at = 0; at < count; at++) {
          await node.write(true)
          await world.run(3000)
        }
        await world.run(120_000)
      }
      await sendSegments(BASE_SEGMENTS * 0.6)
      expect(countBases()).toBe(1)
      await node.stop()
      await sendSegments(BASE_SEGMENTS * 0.6)
      expect(countBases()).toBe(bases)
    }
    const { violation } = await simulate({ name: 'long log', summary: '', run }, 1)
    expect(violation).toBeUndefined()
  },
)
