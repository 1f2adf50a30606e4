import { expect, test } from 'vitest'
import { BrowserDatabases } from '../../../src/client/offline/storage/browser.ts'
import type { Platform } from '../../../src/client/platform.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { system } from '../../../src/client/system.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

test('a database that does not answer is reported after 10 s, until it answers', async () => {
  const env = new VirtualEnv()
  const transaction = { oncomplete() {} }
  const request = { result: { transaction: () => transaction }, onsuccess() {} }
  const globals = { indexedDB: { open: () => request } }
  const after: Platform['after'] = (delayMs, callback) => env.setTimer(delayMs, callback)
  const status = new SyncStatus(async () => {}, false)
  const errorAfter = (delayMs: number) => {
    env.advance(delayMs)
    return status.state.lastError?.code
  }
  const databases = new BrowserDatabases({ ...system, globals, after }, status)

  const opening = databases.open('app', async (engine) => engine)
  expect(errorAfter(9999)).toBeUndefined()
  expect(errorAfter(1)).toBe('SKERRY_STORAGE_BLOCKED')
  request.onsuccess()
  const engine = await opening
  expect(errorAfter(60_000)).toBeUndefined()

  const changing = engine!.change([], async () => 'written')
  expect(errorAfter(10_000)).toBe('SKERRY_STORAGE_BLOCKED')
  // As a new connection does.
  status.change({ lastError: undefined })
  expect(errorAfter(10_000)).toBe('SKERRY_STORAGE_BLOCKED')
  transaction.oncomplete()
  expect(await changing).toBe('written')
  expect(errorAfter(60_000)).toBeUndefined()
})
