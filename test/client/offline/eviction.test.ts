import { expect, onTestFinished, test } from 'vitest'
import { Quota } from '../../../src/client/offline/storage/quota.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { system } from '../../../src/client/system.ts'

test("seals and indexes are evicted before files and entries, and other users' before those of the signed-in one", async () => {
  const steps: string[] = []
  /** Makes a step that frees something once. */
  const once = (name: string) => async () => !steps.includes(name) && steps.push(name) > 0
  const userOf = (name: string) => ({
    evictSeals: once('seals'),
    evictIndexes: once('indexes'),
    evictConflicts: once('conflicts'),
    evictFiles: once(`files of ${name}`),
    evictEntries: once(`entries of ${name}`),
  })
  const [ada, bob] = [userOf('ada'), userOf('bob')]
  const quota = new Quota(system, new SyncStatus(async () => {}, true), () => [ada, bob])
  onTestFinished(() => quota.close())
  const restore = () => undefined
  quota.activeUser = {
    stored: ada,
    files: {
      settled: async () => {},
      evicted: async () => void steps.push('ada fetches less'),
      restore,
    },
    entries: { evict: once('ada saves less'), restore },
  }
  await expect(quota.run(() => Promise.reject(new Error('ENOSPC')))).rejects.toThrow('ENOSPC')
  expect(steps).toEqual([
    'seals',
    'indexes',
    'files of bob',
    'files of ada',
    'ada fetches less',
    'entries of bob',
    'conflicts',
    'ada saves less',
  ])
})
