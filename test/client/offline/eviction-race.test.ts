import { expect, test } from 'vitest'
import { Quota } from '../../../src/client/offline/storage/quota.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { system } from '../../../src/client/system.ts'

test('a write evicts a download that was stored just after an eviction found nothing', async () => {
  let download: 'running' | 'stored' | 'evicted' = 'running'
  const nothing = async () => false
  const user = {
    evictSeals: nothing,
    ...{ evictIndexes: nothing, evictEntries: nothing, evictConflicts: nothing },
    async evictFiles() {
      download = download === 'running' ? 'stored' : 'evicted'
      return download === 'evicted'
    },
  }
  const quota = new Quota(system, new SyncStatus(() => Promise.resolve(), false), () => [user])
  const written = quota.run(async () => {
    if (download !== 'evicted') throw new Error('database or disk is full (code 13 SQLITE_FULL)')
    return 'written'
  })
  expect(await written).toBe('written')
})
