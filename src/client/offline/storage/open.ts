import type { Platform } from '../../platform.ts'
import type { SyncState } from '../../status.ts'
import { BrowserDatabases, hasIndexedDb, isWebKit } from './browser.ts'
import { MemoryEngine, type OpenEngine } from './engine.ts'
import { isNode } from './node.ts'
import { type Connect, Storage, type WithEviction } from './storage.ts'

/** Estimates the lifetime of stored data. Safari evicts it after a week unless the page is installed. */
export function lifetimeOf({ globals }: Platform, lasts: boolean): SyncState['storage'] {
  if (!lasts) return 'memory'
  const { navigator, matchMedia } = globals
  const isInstalled =
    navigator?.standalone === true || matchMedia?.('(display-mode: standalone)').matches === true
  return isWebKit(globals) && !isInstalled ? 'week' : 'lasting'
}

/** Warns the app's developer that writes can't wait offline, or not for long, in case the app ignores `sync.state.storage`. */
export function warnIfTemporary({ globals }: Platform, lifetime: SyncState['storage']): void {
  if (lifetime === 'lasting') return
  const problem =
    lifetime === 'week'
      ? 'unsent writes are lost after seven days without a visit, unless the app is installed'
      : "writes need a connection, since IndexedDB is unavailable and the option 'storage' gives no durable one"
  globals.console?.warn(`Skerry: ${problem}; see sync.state.storage`)
}

interface StorageSettings {
  readonly compactionFailed?: (error: unknown) => void
  readonly open?: OpenEngine | undefined
  readonly withEviction?: WithEviction
  /** Shared by all storages of a client, so that either all are in memory or none is. */
  readonly browser?: BrowserDatabases
}

export function storageOf(
  platform: Platform,
  name: string,
  directory: string,
  settings: StorageSettings = {},
): Storage {
  return new Storage(
    platform,
    connectTo(platform, name, directory, settings),
    settings.withEviction,
    settings.compactionFailed,
  )
}

/** Opens a database. Without `open`, Node.js keeps it in `directory`, and browsers in IndexedDB or memory. */
export function connectTo(
  platform: Platform,
  name: string,
  directory: string,
  { open, compactionFailed, browser = new BrowserDatabases(platform) }: StorageSettings,
): Connect {
  if (open) return async (begin) => begin(await open(name))
  return async (begin) => {
    const engine = await browser.open(name, begin)
    if (engine !== undefined) return engine
    if (!isNode || hasIndexedDb(platform)) return begin(new MemoryEngine())
    const { diskEngine } = await import('./disk.ts')
    return begin(await diskEngine(directory, name, compactionFailed))
  }
}
