import { expect, test, vi } from 'vitest'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'

test('a read outlasts several closings of its storage, and fails if that stays closed', async () => {
  const engine = new MemoryEngine()
  const storage = new Storage(system, (begin) => begin(engine))
  const read = () => storage.read(['outbox'], ({ outbox }) => outbox.all())
  const closed = new DOMException('closed', 'InvalidStateError')
  const spy = vi.spyOn(engine, 'read')
  for (let n = 0; n < 3; n++) spy.mockRejectedValueOnce(closed)
  expect(await read()).toEqual([])
  spy.mockRejectedValue(closed)
  await expect(read()).rejects.toBe(closed)
})
