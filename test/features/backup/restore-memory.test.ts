import { expect, test } from 'vitest'
import { Catalog } from '../../../src/features/backup/continuous/catalog.ts'
import { replay } from '../../../src/features/backup/continuous/replay.ts'
import { planRestore } from '../../../src/features/backup/continuous/restore-plan.ts'
import { MemoryVolume } from '../../../src/features/files/memory-volume.ts'
import { hashOf } from '../../../src/store/folder-volume.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { FolderBucket } from '../../../src/features/backup/server/folder-bucket.ts'
import { createDecoder } from '../../../src/features/backup/server/codec.ts'
import { SendingNode } from './continuous.ts'

test('a restore decodes one segment at a time, and divides a large one into commits', async () => {
  const node = await (await new SendingNode().start()).sent()
  const notes = Array.from({ length: 6000 }, (_, at) => ({
    name: `accounts/${at}`,
    value: Uint8Array.of(1),
  }))
  await node.server.store.saveNotes(notes)
  for (const price of [1, 2, 3]) await node.save('price', price)
  await node.server.close()

  const catalog = new Catalog(new FolderBucket(node.to))
  const plan = await planRestore(catalog, {})
  let decoded = 0
  const held: number[] = []
  const commits: number[] = []
  class CountingEngine extends MemoryEngine {
    override write(...args: Parameters<MemoryEngine['write']>) {
      commits.push(args[0].length)
      return super.write(...args)
    }
  }
  const engines = new Map<string, MemoryEngine>()
  const open = async (part: string) => engines.getOrInsert(part, new CountingEngine())
  await replay(
    {
      env: node.clock.env,
      catalog,
      hashFile: hashOf,
      decode: (bytes) => (decoded++, createDecoder(undefined)(bytes)),
      progress(stage) {
        if (stage === 'segments') held.push(decoded)
        decoded = 0
      },
    },
    plan,
    plan.bases[0]!,
    { volume: new MemoryVolume(), open },
  )
  expect(new Set(held)).toEqual(new Set([1]))
  expect(Math.max(...commits)).toBeLessThanOrEqual(5000)
  expect([...engines.get('store')!.items('naccounts/', 'naccounts0')]).toHaveLength(6000)
})
