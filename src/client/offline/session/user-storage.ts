import type { Platform } from '../../platform.ts'
import { type ByteStorages, FileStore } from '../files/file-store.ts'
import { OutboxStore } from '../outbox/outbox-store.ts'
import { SavedEntries } from '../replica/saved-entries.ts'
import type { Evictable } from '../storage/quota.ts'
import type { Storage } from '../storage/storage.ts'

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

  /** Removes everything. Files go first, since only their rows tell which bytes are theirs. */
  async erase(): Promise<void> {
    await this.files.erase()
    await this.storage.erase()
  }
}
