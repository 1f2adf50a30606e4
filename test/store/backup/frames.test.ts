import { describe, expect, test, vi } from 'vitest'
import { backupPieces } from '../../../src/store/backup/reader.ts'
import { withChecksum } from '../../../src/store/disk/checksum.ts'
import { crc32 } from '../../../src/core/crc32.ts'
import { pack, type Packable } from '../../../src/core/codec.ts'
import { allOf } from '../../../src/store/engine.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

describe('a backup', () => {
  function frame(content: Packable): Buffer {
    const payload = withChecksum('', pack(content), crc32)
    return Buffer.concat([Buffer.of(0, 0, 0, payload.length), payload])
  }
  async function* arriving(frames: Uint8Array[]) {
    yield* frames
  }
  const record = frame([['k', Uint8Array.of(1)]])

  test.each([
    [/records are missing/, [record, frame(2)]],
    [/data after its end/, [record, frame(1), record]],
    [/checksum does not match/, [record.with(record.length - 1, 2), frame(1)]],
  ])('is refused with %s', async (why, frames) => {
    await expect(allOf(backupPieces(arriving(frames)))).rejects.toThrow(why)
  })

  test('lists the damaged records that it lacks', async () => {
    const engine = new MemoryEngine()
    const store = await LocalStore.open(engine, new VirtualEnv())
    const walk = engine.walk.bind(engine)
    vi.spyOn(engine, 'walk').mockImplementation((asked) => {
      asked.damaged?.('broken')
      return walk(asked)
    })
    const missing: string[] = []
    for await (const [, , keys] of backupPieces(store.backup())) missing.push(...keys)
    expect(missing).toEqual(['broken'])
  })
})
