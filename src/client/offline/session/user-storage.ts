import { clientError } from '../../error.ts'
import type { Platform } from '../../platform.ts'
import { deviceError } from '../device-error.ts'
import { type ByteStorages, FileStore } from '../files/file-store.ts'
import { OutboxStore, unsentWorkIn, WRITE_TABLES } from '../outbox/outbox-store.ts'
import { SavedEntries } from '../replica/saved-entries.ts'
import type { Evictable } from '../storage/quota.ts'
import type { Tables } from '../storage/schema.ts'
import type { Storage } from '../storage/storage.ts'

export interface EraseOptions {
  /** True to erase undelivered writes and files too. */
  readonly unsent: boolean
  /** True if `unsent` also covers the work that was taken over from this user. Default for nobody. */
  readonly isOwn?: (author: string) => boolean
}

/** What one user has stored on the device, whether or not they are signed in. */
export class UserStorage implements Evictable {
  readonly name: string
  readonly storage: Storage
  readonly writes: OutboxStore
  readonly entries: SavedEntries
  readonly files: FileStore

  constructor(platform: Platform, name: string, storage: Storage, bytes: ByteStorages) {
    this.name = name
    this.storage = storage
    this.writes = new OutboxStore(storage)
    this.entries = new SavedEntries(storage)
    this.files = new FileStore(platform, storage, bytes)
  }

  evictFiles(share: number): Promise<boolean> {
    return this.files.evictShare(share)
  }

  evictEntries(): Promise<boolean> {
    return this.entries.evict()
  }

  /** Removes all but undelivered writes and the client id, so that the next unknown user can have the storage. */
  async recycle(): Promise<void> {
    const forget = async (): Promise<void> => {
      await this.writes.dismiss((kept) => 'partly' in kept)
      await this.entries.clear()
    }
    await Promise.all([forget(), this.files.erase()])
  }

  /**
   * Removes everything. The bytes of files go first, since only their rows tell which are theirs. Another tab may write
   * at any time, so both steps look for unsent work in their own transaction.
   * @throws SKERRY_WRITES_UNSENT, SKERRY_ERASE_INCOMPLETE
   */
  async erase({ unsent, isOwn }: EraseOptions): Promise<void> {
    const check = async (tables: Tables): Promise<void> => {
      const work = await unsentWorkIn(tables)
      if (!unsent && work.length > 0) throw clientError('WRITES_UNSENT', work.length)
      if (work.some(({ author }) => author && !isOwn?.(author)))
        throw deviceError('ERASE_INCOMPLETE')
    }
    await this.files.abandon()
    const files = await this.storage.read(WRITE_TABLES, async (tables) => {
      await check(tables)
      return tables.files.all()
    })
    await this.files.eraseBytes(files)
    await this.storage.erase(check)
  }
}
