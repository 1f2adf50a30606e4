import { expect, test } from 'vitest'
import { createEncoder } from '../../../src/features/backup/server/codec.ts'

test('a small plain segment holds no more memory than the queue counts', async () => {
  const object = await createEncoder(undefined)(Uint8Array.of(1, 2, 3))
  expect(object.buffer.byteLength).toBe(object.length)
})
