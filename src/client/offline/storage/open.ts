import { type Platform, sleep } from '../../platform.ts'
import type { SyncState } from '../../status.ts'
import { isFull } from '../error.ts'
import { MemoryEngine, type OpenEngine } from './engine.ts'
import { type DatabaseFactory, IndexedEngine } from './indexeddb.ts'
import { isNode } from './node.ts'
import { Storage, type WithEviction } from './storage.ts'

/** The number of attempts to reopen IndexedDB. Opening can fail while the browser is clearing the database. */
const REOPEN_TRIES = 5
const REOPEN_PAUSE_MS = 200

/** Estimates the lifetime of stored data. Safari evicts it after a week unless the page is installed. */
export function lifetimeOf({ globals }: Platform, lasts: boolean): SyncState['storage'] {
  if (!lasts) return 'memory'
  const { navigator, matchMedia } = globals
  const isInstalled =
    navigator?.standalone === true || matchMedia?.('(display-mode: standalone)').matches === true
  return navigator?.vendor?.startsWith('Apple') && !isInstalled ? 'week' : 'lasting'
}

interface StorageSettings {
  readonly open?: OpenEngine | undefined
  readonly withEviction?: WithEviction
  /** False if the client has opened another storage before, and so has told the app how long its data lasts. */
  readonly isFirst?: boolean
}

/** Creates an offline storage. Without `open`, Node.js keeps it in `directory`, and browsers in IndexedDB or memory. */
export function storageOf(
  platform: Platform,
  name: string,
  directory: string,
  { open, withEviction, isFirst = true }: StorageSettings = {},
): Storage {
  if (open) return new Storage(platform, async (begin) => begin(await open(name)), withEviction)
  const { globals } = platform
  let wasOpen = false
  return new Storage(
    platform,
    async (begin) => {
      for (let tries = 1; ; tries++) {
        try {
          const factory = globals.indexedDB as DatabaseFactory | undefined
          if (!factory) break
          const engine = await begin(await IndexedEngine.connect(factory, name))
          wasOpen = true
          // Without persistence, the browser may clear the storage when the disk is full.
          globals.navigator?.storage?.persist?.().catch(() => false)
          return engine
        } catch (error) {
          if (isFull(error) && (wasOpen || !isFirst)) throw error
          // Private windows and policies refuse IndexedDB: fall back to memory.
          if (!wasOpen) break
          // The page was promised durable writes, so don't fall back to memory.
          if (tries === REOPEN_TRIES) throw error
          await sleep(platform, tries * REOPEN_PAUSE_MS)
        }
      }
      if (!isNode || globals.indexedDB !== undefined) return begin(new MemoryEngine())
      const { diskEngine } = await import('./disk.ts')
      return begin(await diskEngine(directory, name))
    },
    withEviction,
  )
}
