import { clientError } from '../../error.ts'
import type { Platform } from '../../platform.ts'
import { type ByteStorages, FileStore, isDraft } from '../files/file-store.ts'
import { OutboxStore, pendingIn, unsentIn, WRITE_TABLES } from '../outbox/outbox-store.ts'
import { queuedClaims } from '../outbox/references.ts'
import { CopyStore } from '../recovery/copy-store.ts'
import { SealStore } from '../recovery/seal-store.ts'
import { SavedEntries } from '../replica/saved-entries.ts'
import type { Evictable } from '../storage/quota.ts'
import { type FileRow, type NamedLists, REPORT_KEY, type Tables } from '../storage/schema.ts'
import type { Storage } from '../storage/storage.ts'
import { SavedLists } from './saved-lists.ts'
import { SavedRoles } from './saved-roles.ts'

const USER_ROWS = [
  'outbox',
  'refused',
  'files',
  'claims',
  'unloads',
  'overruled',
  'conflicts',
  'setAside',
  'roles',
  'keep',
  'copies',
] as const

export interface EraseOptions {
  /** True to erase undelivered writes and files too. */
  readonly unsent: boolean
  /** True to erase all that the device has, without opening any user's storage. */
  readonly allUsers?: boolean
  /** True if `unsent` also covers the work that was adopted from this user. Default: false. */
  readonly isOwn?: (author: string) => boolean
  /** Throws if the storage may have passed to another user since the erase has chosen it. */
  readonly assertLocked?: () => void
}

/** The data that one user has stored on the device, whether or not they are signed in. */
export class UserStorage implements Evictable {
  readonly name: string
  readonly storage: Storage
  readonly writes: OutboxStore
  readonly entries: SavedEntries
  readonly files: FileStore
  readonly copies: CopyStore
  readonly seals: SealStore
  readonly roles: SavedRoles
  readonly lists: SavedLists

  constructor(platform: Platform, name: string, storage: Storage, bytes: ByteStorages) {
    this.name = name
    this.storage = storage
    this.writes = new OutboxStore(storage)
    this.entries = new SavedEntries(storage)
    this.files = new FileStore(platform, storage, bytes)
    this.copies = new CopyStore(storage)
    this.seals = new SealStore(storage)
    this.files.unsavedCopies = this.copies.unsaved
    this.lists = new SavedLists(storage)
    this.roles = new SavedRoles(storage)
  }

  evictSeals(): Promise<boolean> {
    return this.seals.evict()
  }

  evictIndexes(): Promise<boolean> {
    return this.entries.evictIndexes()
  }

  evictFiles(share: number): Promise<boolean> {
    return this.files.evictShare(share)
  }

  evictEntries(): Promise<boolean> {
    return this.entries.evict()
  }

  evictConflicts(): Promise<boolean> {
    return this.writes.conflicts.evict()
  }

  /** Moves what a takeover leaves and a node can't supply again to the same user's own storage, and removes the rest. */
  async recycleInto(own: UserStorage): Promise<void> {
    const lost = await this.storage.read(['record'], ({ overruled }) => overruled.all())
    const conflicts = await this.writes.conflicts.all()
    const copies = await this.copies.all()
    const lists = await this.lists.read()
    // If this tab was frozen, those may be the rows of the storage's next user.
    await this.storage.check()
    if (lost.length > 0)
      await own.storage.change(['record'], async ({ overruled }) => {
        for (const row of lost) overruled.put(row)
      })
    await own.writes.conflicts.add(conflicts)
    await own.copies.add(copies)
    await own.lists.add(lists)
    await this.recycle(lists)
  }

  /** Removes all but undelivered work and the client id, so that the next unknown user can have the storage. */
  async recycle(copiedLists: NamedLists = []): Promise<void> {
    const forget = async (): Promise<void> => {
      await this.writes.dismiss((kept) => 'partly' in kept)
      await this.writes.conflicts.remove(() => true)
      await this.entries.clear()
      await this.storage.purge(['outbox'], async ({ outbox }) => {
        for (const { key, landed } of await outbox.all()) if (landed) outbox.delete(key)
      })
      await this.copies.remove(await this.copies.all())
      await this.roles.clear()
      await this.lists.clear(copiedLists)
    }
    await Promise.all([forget(), this.files.eraseSpare()])
  }

  /** True if the storage has neither undelivered work nor anything that {@link recycle} removes. */
  isEmpty(): Promise<boolean> {
    return this.storage.read([...WRITE_TABLES, 'copies'], isEmpty)
  }

  /** Prepares the storage for another token. Resolves to false if it is not empty. */
  reuse(): Promise<boolean> {
    return this.storage.reuse(isEmpty)
  }

  /**
   * Removes everything but the unsent work of other users, and resolves to false if there is any. The bytes of files
   * are removed first, since only the rows record their owner. Another tab may write at any time, so both steps look
   * for unsent work in their own transaction.
   * @throws SKERRY_WRITES_UNSENT
   */
  async erase({ unsent, isOwn, assertLocked }: EraseOptions): Promise<boolean> {
    const spare = async (tables: Tables) => {
      assertLocked?.()
      const count = unsent ? 0 : await unsentIn(tables)
      if (count > 0) throw clientError('WRITES_UNSENT', count)
      return keysOfWork(tables, ({ author }) => !!author && !isOwn?.(author))
    }
    await this.files.abandon()
    const files = await this.storage.read(WRITE_TABLES, async (tables) => {
      const spared = await spare(tables)
      return (await tables.files.all()).filter(({ key }) => !spared.has(key))
    })
    // Another tab can finish a draft until the client record is gone, so drafts and newer files are erased last.
    const finished = files.filter((row) => !isDraft(row))
    await this.files.eraseBytes(finished)
    const erased = new Set(finished.map(({ id }) => id))
    let late: FileRow[] = []
    let isComplete = true
    await this.storage.erase(async (tables) => {
      const spared = await spare(tables)
      isComplete = spared.size === 0
      late = (await tables.files.all()).filter(({ key, id }) => !spared.has(key) && !erased.has(id))
      return new Set([...spared, ...late.map(({ key }) => key)])
    })
    this.copies.unsaved.clear()
    if (late.length > 0) await this.files.purge(late)
    return isComplete
  }
}

async function isEmpty(tables: Tables): Promise<boolean> {
  for (const kind of USER_ROWS) if ((await tables[kind].all()).length > 0) return false
  return true
}

/** Lists the rows of the chosen unsent writes and files, and all rows that their delivery needs. */
async function keysOfWork(
  tables: Tables,
  isChosen: (work: { readonly author?: string }) => boolean,
): Promise<Set<string | number>> {
  const pending = (await pendingIn(tables)).filter(isChosen)
  const refused = (await tables.refused.all()).filter(({ write }) => isChosen(write))
  const files = (await tables.files.all()).filter((row) => row.isUnsent && isChosen(row))
  const writes = [...pending, ...refused.map(({ write }) => write)]
  const claims = [...queuedClaims(writes).values()]
  return new Set([
    ...[...pending, ...refused, ...files, ...claims].map(({ key }) => key),
    ...claims.map(({ reference }) => `file ${reference.$file}`),
    ...(writes.length > 0 ? [REPORT_KEY] : []),
  ])
}
