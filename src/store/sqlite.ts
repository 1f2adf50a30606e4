import { readdir } from 'node:fs/promises'
import { messageOf, SkerryError, skerryErrorFrom } from '../core/errors.ts'
import { convert } from './conversion/conversion.ts'
import {
  assertNoPartialRestore,
  type ConversionListener,
  finishMove,
  isOldData,
  keepOutOldReleases,
} from './sqlite/building.ts'
import { SqliteEngine } from './sqlite/engine.ts'
import { isLocked } from './sqlite/failure.ts'
import { makePrivateDirectory } from './sqlite/files.ts'
import { releaseReserve } from './sqlite/reserve.ts'
import { DATABASE_FORMAT } from './sqlite/schema.ts'
import { Session } from './sqlite/session.ts'
import type { CommitObserver, StoreEngine } from './store-engine.ts'
import { lockDirectory } from './sqlite/lock.ts'

export interface EngineOptions {
  /** True reserves disk space, so that deletes still work when the disk is full. Default false. */
  readonly reserve?: boolean
  /** True for a copy that can be made again. Its writes don't wait for the disk. Default false. */
  readonly isDisposable?: boolean
  /** Receives progress reports while an earlier release's LevelDB data is converted to SQLite. */
  readonly converting?: ConversionListener
  /** Called if the database is of an older format, which its first write raises. */
  readonly upgrading?: (from: number, to: number) => void
  readonly observer?: CommitObserver | undefined
}

/**
 * Opens or creates a SQLite storage engine in the data directory `dir`. Each write is synced to disk. The engine
 * recovers from disk failures by itself.
 * @throws SKERRY_DATA_DIR_IN_USE if another process holds the directory
 * @throws SKERRY_STORE_LOCKED if another program has locked the database
 * @throws SKERRY_DATA_DIR_UNREADABLE if the directory can't be created, opened or understood
 * @throws SKERRY_DATA_DIR_DAMAGED if the database is missing, empty or wholly unreadable
 */
export async function openEngine(
  dir: string,
  { reserve = false, isDisposable = false, converting, upgrading, observer }: EngineOptions = {},
): Promise<StoreEngine> {
  let unlock: (() => void) | undefined
  try {
    makePrivateDirectory(dir)
    unlock = await lockDirectory(dir)
    await finishMove(dir)
    if ((await readdir(dir)).some(isOldData)) await convert(dir, openForCopy, converting)
    assertNoPartialRestore(dir)
    await keepOutOldReleases(dir)
    const session = await Session.open(dir).catch(async (error: unknown) => {
      // The disk may have filled up while the node was stopped.
      if (error instanceof SkerryError || !(await releaseReserve(dir))) throw error
      return Session.open(dir)
    })
    if (session.format < DATABASE_FORMAT) upgrading?.(session.format, DATABASE_FORMAT)
    if (isDisposable) await session.writer.call('exec', 'PRAGMA synchronous = NORMAL')
    const engine = new SqliteEngine(dir, session, unlock)
    if (observer) engine.observe(observer)
    if (reserve) await engine.keepReserve()
    return engine
  } catch (error) {
    unlock?.()
    if (error instanceof SkerryError) throw error
    if (isLocked(error)) throw skerryErrorFrom(error, 'STORE_LOCKED')
    throw skerryErrorFrom(error, 'DATA_DIR_UNREADABLE', dir, messageOf(error))
  }
}

/** Opens the destination database of a conversion or restore. If the disk fails, writes fail instead of waiting. */
export async function openForCopy(dir: string): Promise<StoreEngine> {
  const engine = await openEngine(dir)
  engine.watchTrouble?.(() => void engine.close())
  return engine
}
