import { type ClientError, clientError } from '../../error.ts'
import { bytesToBase64, fromBase64 } from '../../files/base64.ts'
import type { Platform } from '../../platform.ts'
import {
  byKey,
  type ChunkCipher,
  type Engine,
  type Row,
  type Step,
  type Table,
  type TableName,
  TABLES,
} from '../storage/engine.ts'
import { HEAD_KEY, KEY_ROW, LAYOUT_KEY } from '../storage/schema.ts'
import { fromText, toText } from '../storage/text.ts'
import type { Cipher } from './cipher.ts'
import { encryptionError } from './error.ts'
import { isOfErasedKey, keyIn } from './keyring.ts'

type Key = string | number
type Fields = Readonly<Record<string, unknown>>

interface Sealing {
  readonly platform: Platform
  readonly cipher: Cipher
  /** The name of the database. */
  readonly name: string
  /** Called when damaged entries were dropped. */
  readonly repaired: (error: ClientError) => void
  /** Called each time that a damaged write is left out of a list. Its row stays until an erase. */
  readonly skipped: (error: ClientError) => void
}

/** Wraps a storage engine, seals its rows and hides their keys. The cipher is synchronous, as IndexedDB requires. */
export class SealedEngine implements Engine {
  readonly lasts: boolean
  readonly holdsBlobs: boolean
  readonly readsOnDemand: boolean
  readonly chunkCipher: ChunkCipher
  readonly compactLog?: () => Promise<void>
  readonly putAtOnce?: (row: Row) => void
  readonly #inner: Engine
  readonly #sealing: Sealing
  readonly #encoder = new TextEncoder()
  readonly #decoder = new TextDecoder()
  readonly #damagedEntries = encryptionError('STORAGE_DAMAGED', 'entries, which are fetched again')

  constructor(inner: Engine, sealing: Sealing) {
    const { cipher, name } = sealing
    this.#inner = inner
    this.#sealing = sealing
    this.lasts = inner.lasts
    this.holdsBlobs = inner.holdsBlobs === true
    this.readsOnDemand = inner.readsOnDemand === true
    if (inner.compactLog) this.compactLog = () => inner.compactLog!()
    if (inner.putAtOnce)
      this.putAtOnce = (row) =>
        inner.putAtOnce!({
          ...this.#seal('record', row as Fields, true),
          sealedBy: cipher.wrappedKey.checksum,
        })
    this.chunkCipher = {
      seal: (key, bytes) => cipher.seal([name, 'chunk', key], bytes),
      open: (key, bytes) => cipher.open([name, 'chunk', key], bytes),
    }
  }

  read<T>(names: readonly TableName[], run: Step<T>): Promise<T> {
    const read = () => this.#inner.read(names, this.#sealed(run))
    return read().catch((error: unknown) => this.#repair(error).then(read))
  }

  async change<T>(names: readonly TableName[], run: Step<T>, isRepeatable?: boolean): Promise<T> {
    const step = this.#sealed(run)
    // Another tab may have erased the key. Rows that were sealed with it could never be opened.
    const checked: Step<T> = async (tables) => {
      const [key, result] = await Promise.all([keyIn(tables.record), step(tables)])
      if (key?.checksum !== this.#sealing.cipher.wrappedKey.checksum)
        throw clientError('CLIENT_ERASED')
      return result
    }
    try {
      return await this.#inner.change(
        names,
        names.includes('record') ? checked : step,
        isRepeatable,
      )
    } catch (error) {
      // A save has side effects, so only its caller can repeat it.
      await this.#repair(error)
      throw error
    }
  }

  purge(names: readonly TableName[], run: Step<void>): Promise<void> {
    const [inner, step] = [this.#inner, this.#sealed(run)]
    const purge = () => inner.purge?.(names, step) ?? inner.change(names, step)
    return purge().catch((error: unknown) => this.#repair(error).then(purge))
  }

  repeatPuts(): void {
    this.#inner.repeatPuts?.()
  }

  close(): void {
    this.#inner.close()
  }

  #sealed<T>(run: Step<T>): Step<T> {
    return (tables) => {
      const names = Object.keys(TABLES) as TableName[]
      const sealed = names.map((name) => [name, this.#table(name, () => tables[name])])
      return run(Object.fromEntries(sealed) as Record<TableName, Table>)
    }
  }

  #table(name: TableName, inner: () => Table): Table {
    const field = TABLES[name]
    const opened = (stored: Fields, key: Key): Fields => {
      const row = this.#open(name, key, stored)
      if (row !== undefined) return row
      throw name === 'copies'
        ? this.#damagedEntries
        : encryptionError('STORAGE_DAMAGED', `its table '${name}'`)
    }
    const listed = (stored: Fields): Fields[] => {
      const key = stored[field] as Key
      if (name !== 'outbox' && name !== 'refused') return [opened(stored, key)]
      // One damaged write must not keep the others from being delivered.
      const row = this.#open(name, key, stored)
      if (!row) this.#sealing.skipped(encryptionError('STORAGE_DAMAGED', 'a write, which is lost'))
      return row ? [row] : []
    }
    return {
      get: async (key) => {
        const storedKey = this.#storedKey(name, key)
        const stored = (await inner().get(storedKey)) as Fields | undefined
        return stored?.['isSealed'] ? chunkOf(key, stored) : stored && opened(stored, storedKey)
      },
      all: async () =>
        ((await inner().all()) as Fields[])
          .filter(
            (stored) =>
              stored[field] !== KEY_ROW && !isOfErasedKey(stored, this.#sealing.cipher.wrappedKey),
          )
          .flatMap(listed)
          .map((row): [Key, Row] => [row[field] as Key, row])
          .sort(byKey)
          .map(([, row]) => row),
      put: (row) => inner().put(this.#seal(name, row as Fields)),
      delete: (key) => inner().delete(this.#storedKey(name, key)),
      clear: () => inner().clear(),
    }
  }

  /** The outbox keeps its timestamps, so that delivered writes can be deleted as a range. */
  #storedKey(table: TableName, key: Key): Key {
    return table === 'outbox' ? key : this.#sealing.cipher.name([this.#sealing.name, table, key])
  }

  #seal(table: TableName, row: Fields, asText = !this.holdsBlobs): Row {
    const { cipher, name } = this.#sealing
    const key = this.#storedKey(table, row[TABLES[table]] as Key)
    if (row['isSealed']) return chunkOf(key, row)
    const bytes = cipher.seal([name, table, key], this.#encoder.encode(toText(row)))
    return {
      [TABLES[table]]: key,
      sealed: asText ? bytesToBase64(bytes) : bytes,
      // These flags let `unsentIn` count without the key. A reader with the key ignores them.
      ...(row['landed'] === true && { landed: true }),
      ...(row['isUnsent'] === true && { file: true, isUnsent: true }),
    }
  }

  /** Returns undefined for a damaged row. */
  #open(table: TableName, key: Key, { sealed }: Fields): Fields | undefined {
    const { cipher, name } = this.#sealing
    let bytes = sealed as Uint8Array
    try {
      if (typeof sealed === 'string') bytes = fromBase64(sealed)
    } catch {
      return undefined
    }
    const plain = cipher.open([name, table, key], bytes)
    return plain && (fromText(this.#decoder.decode(plain)) as Fields)
  }

  /**
   * Keeps the intact blocks of entries, and drops what claims to know them all, such as complete lists and indexes.
   * The new generation makes each open tab save its entries again.
   * @throws `error`, unless it is about damaged entries
   */
  async #repair(error: unknown): Promise<void> {
    if (error !== this.#damagedEntries) throw error
    await this.#inner.change(['copies'], async ({ copies }) => {
      const rows = new Map<Key, Fields | undefined>()
      for (const stored of (await copies.all()) as { pattern: string }[])
        rows.set(stored.pattern, this.#open('copies', stored.pattern, stored))
      const head = rows.get(this.#storedKey('copies', HEAD_KEY))
      const layoutKey = this.#storedKey('copies', LAYOUT_KEY)
      // Blocks can't be trusted without the permissions in the head, nor found without their layout.
      if (!head || (rows.has(layoutKey) && !rows.get(layoutKey))) return copies.clear()
      for (const [key, row] of rows) if (!row?.['lines'] && key !== layoutKey) copies.delete(key)
      const { pattern, rights, followsLayout } = head
      const generation = this.#sealing.platform.randomHex(16)
      copies.put(this.#seal('copies', { pattern, rights, followsLayout, generation }))
    })
    this.#sealing.repaired(this.#damagedEntries)
  }
}

/** A chunk of a file passes through, since `FileStore` seals and opens its bytes by `chunkCipher`. */
function chunkOf(key: Key, { blob, text }: Fields): Row {
  return { key, isSealed: true, ...(blob ? { blob } : { text }) }
}
