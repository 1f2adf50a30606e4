import { matches } from '../../../core/path.ts'
import type { Hello } from '../../connection.ts'
import type { Undone } from '../../status.ts'
import type { PendingWrite } from '../../writes.ts'
import { DeviceFiles } from '../files/device-files.ts'
import type { OfflineHost } from '../host.ts'
import { Outbox } from '../outbox/outbox.ts'
import { partsOf } from '../parts.ts'
import { Replica } from '../replica/replica.ts'
import { lifetimeOf, warnIfTemporary } from '../storage/open.ts'
import type { Quota } from '../storage/quota.ts'
import type { UserStorage } from './user-storage.ts'

export interface SessionHost extends OfflineHost {
  readonly quota: Quota
  /** Called with each timestamp that was read from a node. */
  readonly observe: (timestamp: bigint) => void
  /** Called when the unsent writes or files have changed. */
  readonly changed: () => void
  readonly failed: (error: unknown) => void
}

/** The outbox, entries and files of one user. It lasts until another user signs in, or the client closes. */
export class UserSession {
  readonly stored: UserStorage
  readonly outbox: Outbox
  readonly replica: Replica
  readonly files: DeviceFiles
  readonly #host: SessionHost
  #isErased = false

  constructor(stored: UserStorage, host: SessionHost) {
    this.stored = stored
    this.#host = host
    const { failed } = host
    const named = { ...host, name: stored.name }
    this.replica = new Replica(stored.storage, {
      ...host,
      arrived: (path) => void this.outbox.arrived(path).catch(failed),
    })
    this.files = new DeviceFiles(stored.files, this.replica.table, {
      ...named,
      tellTabs: () => this.outbox.tellTabs(),
    })
    stored.writes.isKnown = this.files.isKnown
    this.outbox = new Outbox(stored.writes, {
      ...named,
      onAcknowledged: (writes, isBacklog) => this.replica.onAcknowledged(writes, isBacklog),
      onConflict: (writes) => void this.replica.reread(writes).catch(failed),
      changedElsewhere: () => this.files.load().catch(failed),
      changed: (change) => {
        const { writes, refused } = this.outbox
        this.replica.showWrites(change)
        this.files.setWrites(refused.map(({ write }) => write).concat(writes), change)
        host.changed()
      },
    })
  }

  /** Reads what the user has stored. If that fails, the session is closed. */
  async load(): Promise<void> {
    const { stored, replica, files } = this
    const { platform, status, quota, failed } = this.#host
    quota.activeUser = undefined
    const storage = lifetimeOf(platform, await stored.storage.open())
    if (storage !== status.state.storage) warnIfTemporary(platform, storage)
    status.change({ storage, encrypted: this.#host.encryption !== undefined })
    try {
      await replica.load(stored.name)
      quota.activeUser = { stored, files, entries: replica.store }
      await files.load().catch(failed)
      await this.outbox.load()
    } catch (error) {
      await this.close()
      throw error
    }
    stored.storage.onErased = () => {
      this.#isErased = true
      this.#host.erased()
    }
  }

  /** Starts syncing. Resolves once the refused writes that a new connection tries again are pending. */
  connect(hello: Hello): Promise<void> {
    this.replica.opened(hello)
    this.files.opened(hello)
    return this.outbox.opened(hello)
  }

  disconnect(): void {
    this.replica.lost()
    this.files.lost()
    this.outbox.lost()
  }

  /**
   * Counts undelivered writes and files in the storage. The count in the sync state can be stale, as when tabs share
   * it.
   */
  async countUnsent(): Promise<number> {
    const { writes, refused } = await this.stored.writes.outgoing()
    await this.files.load()
    return writes.length + refused.length + this.files.unsent
  }

  /** Retries or dismisses the writes and files at `pattern`. A batch is chosen if any of its paths matches. */
  async decide(what: 'retry' | 'dismiss', pattern: string, only?: Undone): Promise<void> {
    const isChosen = (kept: { readonly write: PendingWrite }): boolean =>
      (!only || only === ('error' in kept ? 'refused' : 'overruled')) &&
      partsOf(kept.write).some(({ path }) => matches(pattern, path))
    if (what === 'retry') {
      await this.#host.quota.retry()
      await this.outbox.retry(isChosen, { isManual: true })
    } else await this.outbox.dismiss(isChosen)
    if (only !== 'overruled') await this.files[what](pattern)
  }

  /** Stops all work, and saves the entries. */
  async close(): Promise<void> {
    this.files.close()
    this.outbox.close()
    await this.replica.close()
    if (this.#isErased) await this.stored.files.abandon()
    this.stored.storage.onErased = this.stored.writes.isKnown = undefined
  }
}
