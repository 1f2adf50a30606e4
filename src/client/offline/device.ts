import { matches } from '../../core/path.ts'
import { MemoryEngine, type OpenEngine } from './storage/engine.ts'
import { isFull } from './error.ts'
import { type DatabaseFactory, IndexedEngine } from './storage/indexeddb.ts'
import { isNode } from './storage/node.ts'
import { partsOf } from './parts.ts'
import { type Platform, sleep } from '../platform.ts'
import type { SyncState, Undone } from '../status.ts'
import type { PendingWrite } from '../writes.ts'
import { type WithEviction, Storage } from './storage/storage.ts'

// Code for offline mode only, loaded on demand.
export { checkOf } from './replica/intake.ts'
export { DeviceFiles } from './files/device-files.ts'
export { FileStore } from './files/file-store.ts'
export { Replica } from './replica/replica.ts'
export { Quota } from './storage/quota.ts'
export { Outbox } from './outbox/outbox.ts'
export { withLiveClock } from './outbox/stamps.ts'
export { selectByPrincipal, selectByToken, storagesOfNobody } from './session/storage-map.ts'

/** The number of attempts to reopen IndexedDB. Opening can fail while the browser is clearing the database. */
const REOPEN_TRIES = 5
const REOPEN_PAUSE_MS = 200

/**
 * Returns a predicate that selects the writes to `pattern`. A batch is selected if any of its paths matches.
 */
export function writesAt(
  pattern: string,
  only?: Undone,
): (kept: { readonly write: PendingWrite }) => boolean {
  return (kept) =>
    (!only || only === ('error' in kept ? 'refused' : 'overruled')) &&
    partsOf(kept.write).some(({ path }) => matches(pattern, path))
}

/** Estimates the lifetime of stored data. Safari evicts it after a week unless the page is installed. */
export function lifetimeOf({ globals }: Platform, lasts: boolean): SyncState['storage'] {
  if (!lasts) return 'memory'
  const { navigator, matchMedia } = globals
  const isInstalled =
    navigator?.standalone === true || matchMedia?.('(display-mode: standalone)').matches === true
  return navigator?.vendor?.startsWith('Apple') && !isInstalled ? 'week' : 'lasting'
}

/**
 * Moves unsent writes from one user's offline storage to another's, and returns their number. The writes keep their
 * client id, so the server detects a duplicate if both storages send one.
 */
export async function takeOver(
  from: Storage,
  into: Storage,
  { randomHex }: Platform,
): Promise<number> {
  await from.open()
  const writes = await from.release(() => randomHex(32))
  if (writes.length === 0 || !(await into.adopt(writes, await from.receipts(writes)))) return 0
  await from.remove(writes)
  return writes.length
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
      const { diskEngine } = await import('./storage/disk.ts')
      return begin(await diskEngine(directory, name))
    },
    withEviction,
  )
}
