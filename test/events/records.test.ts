import { expect, test, vi } from 'vitest'
import { Deferred } from '../../src/core/deferred.ts'
import { Records } from '../../src/events/log/records.ts'
import { MemoryEngine } from '../../src/store/memory.ts'

test('the latest value of a record is that of its last write, until that write fails', async () => {
  const engine = new MemoryEngine()
  const records = new Records(engine)
  const write = (value?: string) => records.write([{ key: 'k', value }])
  await write('stored')
  const slowCommit = new Deferred<void>()
  const commit = vi
    .spyOn(engine, 'write')
    .mockReturnValueOnce(slowCommit.promise)
    .mockRejectedValueOnce(new Error('full'))
  const writes = [write('under way')]
  await Promise.resolve()
  expect(commit).toHaveBeenCalledOnce()
  const seen = [records.latest('k')]
  for (const value of ['queued', undefined, 'last']) {
    writes.push(write(value))
    seen.push(records.latest('k'))
  }
  expect(seen).toEqual(['under way', 'queued', undefined, 'last'])
  slowCommit.reject(new Error('full'))
  const results = await Promise.allSettled(writes)
  expect(results.map(({ status }) => status)).toEqual(writes.map(() => 'rejected'))
  expect(records.latest('k')).toBe('stored')
})
