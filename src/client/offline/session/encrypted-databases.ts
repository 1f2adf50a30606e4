import { type ClientError, clientError } from '../../error.ts'
import { isOfErasedKey, keyIn, Keyring } from '../encryption/keyring.ts'
import { SealedEngine } from '../encryption/sealed-engine.ts'
import type { OfflineHost } from '../host.ts'
import { unsentIn, WRITE_TABLES } from '../outbox/outbox-store.ts'
import { type Step, type TableName, TABLES } from '../storage/engine.ts'
import { CLIENT_KEY, ENCRYPTED_KEY, KEY_ROW, rowsIn } from '../storage/schema.ts'
import type { Connect } from '../storage/storage.ts'
import { withLock } from '../tabs.ts'
import { BareDatabases } from './bare-databases.ts'
import { convertToEncrypted } from './plain-conversion.ts'
import { byteStorageNames } from './storages.ts'

/** Opens the databases of a client with the option `encryption`. */
export class EncryptedDatabases {
  readonly #host: OfflineHost
  readonly #databases: BareDatabases
  readonly #keyring: Keyring
  readonly #cancelled = new AbortController()
  /** The error for each database in which a damaged write was found. */
  readonly #lostWrites = new Map<string, ClientError>()
  #converting: Promise<void> | undefined
  /** True if the plain database tells clients without the option that the device is encrypted. */
  #isMarked = false
  #hasCounted = false

  constructor(host: OfflineHost) {
    const databases = new BareDatabases(host)
    this.#host = host
    this.#databases = databases
    this.#keyring = new Keyring(host.platform, host.encryption!, (use) =>
      databases.with(databases.keys, use),
    )
  }

  /** The first connection waits until no plain data is left. */
  readonly connect =
    (name: string): Connect =>
    async (begin, onKeyMissing) => {
      try {
        await (this.#converting ??= this.#convert().catch((error: unknown) => {
          this.#converting = undefined
          throw error
        }))
        return await this.#sealed(name, (isNew) => this.#mark(isNew))(begin, onKeyMissing)
      } catch (error) {
        // The caller needs the first error. A count that fails is tried again with the next connection.
        if (!this.#keyring.cipher) await this.#reportUnsent().catch(() => undefined)
        throw error
      }
    }

  /** See {@link Keyring.outdateAnswer}. */
  outdateAnswer(): boolean {
    return this.#keyring.outdateAnswer()
  }

  /**
   * Removes the key if nothing is stored under it, so that the next user can choose their own. Another tab's user is in
   * the storage map, and so keeps the key. A tab that starts meanwhile can't write to a database without its copy.
   */
  async dropUnusedKey(): Promise<void> {
    const [databases, { cipher }] = [this.#databases, this.#keyring]
    if (cipher === undefined) return
    const all = Object.keys(TABLES) as TableName[]
    const isEmpty =
      (name: string): Step<boolean> =>
      async (tables) => {
        // Each database that was opened has a client record.
        const bare: unknown[] = [KEY_ROW, cipher.name([name, 'record', CLIENT_KEY])]
        for (const table of all)
          for (const row of (await tables[table].all()) as { key?: unknown }[])
            if (!bare.includes(row.key) && !isOfErasedKey(row, cipher.wrappedKey)) return false
        return true
      }
    const purge = (name: string, step: Step<void>) =>
      databases.with(name, (engine) => engine.purge?.(all, step) ?? engine.change(all, step))
    const read = <T>(name: string, step: Step<T>) =>
      databases.with(name, (engine) => engine.read(all, step))
    const names = await databases.sealedNames()
    for (const name of names) if (!(await read(name, isEmpty(name)))) return
    for (const name of names) {
      await purge(name, async (tables) => {
        if (await isEmpty(name)(tables)) tables.record.clear()
      })
      // Every tab begins with the first database, and stores the key there again.
      for (const each of new Set([name, this.#host.name]))
        if (await read(each, ({ record }) => keyIn(record))) return
    }
    await purge(databases.keys, async ({ record }) => record.delete(KEY_ROW))
  }

  /** Stops waiting for the key, so that the client can close. */
  cancel(): void {
    this.#keyring.cancel()
    this.#cancelled.abort()
  }

  /** @throws SKERRY_STORAGE_DAMAGED */
  assertNoLostWrite(name: string): void {
    const error = this.#lostWrites.get(name)
    if (error) throw error
  }

  #sealed(name: string, unlocked?: (isNew: boolean) => Promise<void>): Connect {
    const { platform, status } = this.#host
    const repaired = (lastError: ClientError) => status.change({ lastError })
    const skipped = (lastError: ClientError) => {
      this.#lostWrites.set(name, lastError)
      // This report repeats, so it must not hide other errors.
      if (!status.state.lastError) status.change({ lastError })
    }
    return (begin, onKeyMissing) =>
      this.#databases.connect(name)(async (inner) => {
        try {
          const { cipher, isNew } = await this.#keyring.unlock(name, inner, onKeyMissing)
          await unlocked?.(isNew)
          return await begin(new SealedEngine(inner, { platform, cipher, name, repaired, skipped }))
        } catch (error) {
          inner.close()
          throw error
        }
      })
  }

  async #convert(): Promise<void> {
    const [host, databases] = [this.#host, this.#databases]
    if (typeof TextDecoder === 'undefined')
      throw clientError('CLIENT_PLATFORM_LACKS', 'TextDecoder', 'encrypt with SQLCipher instead')
    const rows = await databases.with(databases.plain, (engine) => {
      if (!engine.lasts && host.storage === undefined)
        throw clientError(
          'CLIENT_PLATFORM_LACKS',
          'IndexedDB',
          'encryption needs a durable storage',
        )
      return engine.read(['record'], (tables) => rowsIn(tables).records.all())
    })
    // The conversion would take the sealed rows for plain ones, and erase them.
    if (rows.some(({ key }) => key === KEY_ROW))
      throw clientError('CLIENT_OPTION_INVALID', 'storage', 'each name needs a storage of its own')
    this.#isMarked = rows.some(({ key }) => key === ENCRYPTED_KEY)
    if (rows.every(({ key }) => key === ENCRYPTED_KEY)) return
    const { signal } = this.#cancelled
    const connect = {
      plain: (name: string) => databases.connect(name),
      sealed: (name: string) => this.#sealed(name),
    }
    let isInterrupted = false
    await withLock(host.platform, `${host.name}\nconversion`, signal, async (isLost) => {
      if (signal.aborted) throw clientError('CLIENT_CLOSED')
      try {
        await convertToEncrypted(host, connect, isLost)
      } catch (error) {
        if (!isLost()) throw error
        isInterrupted = true
      }
    })
    if (isInterrupted) return this.#convert()
    this.#isMarked = true
  }

  async #mark(mayBeCleared: boolean): Promise<void> {
    if (this.#isMarked && !mayBeCleared) return
    await this.#databases.with(this.#databases.plain, (engine) =>
      engine.change(['record'], async ({ record }) => {
        if (!(await record.get(ENCRYPTED_KEY))) record.put({ key: ENCRYPTED_KEY })
      }),
    )
    this.#isMarked = true
  }

  /** Tells the app how much work is lost if the key is. */
  async #reportUnsent(): Promise<void> {
    if (this.#hasCounted) return
    const databases = this.#databases
    const ofBytes = byteStorageNames(this.#host.name)
    let unsent = 0
    for (const name of [...(await databases.sealedNames()), ...(await databases.plainNames())]) {
      if (ofBytes.includes(name)) continue
      unsent += await databases.with(name, (engine) =>
        engine.read(WRITE_TABLES, (tables) => unsentIn(rowsIn(tables))),
      )
    }
    this.#hasCounted = true
    const storage = databases.plain.replace('skerry ', '')
    if (unsent > 0) this.#host.status.change({ stranded: [{ storage, unsent }] })
  }
}
