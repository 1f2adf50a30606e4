import { pack, readText, readTuple, unpack } from '../../core/codec.ts'
import { covers } from '../../core/path.ts'
import type { Change, Store } from '../../store/store.ts'
import { peerName } from '../protocol/address.ts'

/** Prefix of the store's notes with the registrars' rights. */
const NOTES = 'pivot/registrar/'

/** Marker note: rights are being recorded. Earlier registrations keep full rights. */
const BEGUN = 'pivot/registrars'

/** Name prefix of pivot peers. Changes from authenticated peers also have a writer. */
const PIVOT_PEER = peerName('')

/** The keys that a node may change; undefined means all. */
type Keys = readonly string[] | undefined

export interface RegistrarsOptions {
  readonly store: Store
  /** The keys that registered nodes share. */
  readonly keys: readonly string[]
  /** Returns the keys shared with a natively linked peer. */
  readonly sharedWith: (peer: string) => readonly string[]
}

/**
 * Records the write rights of each node's registrar, as of the registration. A node may change only the keys that its
 * registrar could write.
 */
export class Registrars {
  readonly #options: RegistrarsOptions
  readonly #rights = new Map<string, Keys>()
  #saving: Promise<unknown> = Promise.resolve()

  constructor(options: RegistrarsOptions) {
    this.#options = options
  }

  /** Loads the recorded rights. On the first run, existing registrations get full rights. */
  async load(registered: readonly string[]): Promise<void> {
    const { store } = this.#options
    for (const { name, value } of await store.notes(NOTES)) {
      const [keys] = readTuple(unpack(value), 'registrar')
      const read = keys === null ? undefined : readTuple(keys, 'keys')
      this.#rights.set(
        name.slice(NOTES.length),
        read?.map((key) => readText(key, 'key')),
      )
    }
    const hasBegun = (await store.notes(BEGUN)).some(({ name }) => name === BEGUN)
    const unnoted = registered.filter((path) => !this.#rights.has(path))
    // A node that leads no key bars nobody, so it makes up for notes that a crash has lost: it may lead later.
    if (hasBegun && (this.#options.keys.length > 0 || unnoted.length === 0)) return
    const notes = unnoted.map((path) => ({ name: NOTES + path, value: pack([null]) }))
    for (const path of unnoted) this.#rights.set(path, undefined)
    await store.saveNotes([...notes, { name: BEGUN, value: pack([1]) }])
  }

  /** Records the rights of the writer of a registration. */
  registered(change: Change): void {
    const { path } = change.entry
    const keys = this.#keysOf(change)
    this.#rights.set(path, keys)
    this.#save({ name: NOTES + path, value: pack([keys ?? null]) })
  }

  /** Drops the rights of a removed registration. */
  gone(path: string): void {
    if (this.#rights.delete(path)) this.#save({ name: NOTES + path })
  }

  /** True if the node registered at `path` may change the key; false without recorded rights. */
  allows(path: string, key: string): boolean {
    if (!this.#rights.has(path)) return false
    return this.#rights.get(path)?.includes(key) ?? true
  }

  #keysOf(change: Change): Keys {
    const { keys, sharedWith } = this.#options
    const { by, from } = change
    if (by !== undefined) return some(keys, (key) => by.may('write', key))
    if (from === '' || from.startsWith(PIVOT_PEER)) return undefined
    const shared = sharedWith(from)
    return some(keys, (key) => shared.some((one) => covers(one, key)))
  }

  /** Ignores a failed save: without the note, the node is listed as barred after a restart. */
  #save(note: { name: string; value?: Uint8Array }): void {
    const { store } = this.#options
    this.#saving = this.#saving.then(() => store.saveNotes([note])).catch(() => undefined)
  }
}

/** The right to write all keys of today covers those that are added later. */
function some(keys: readonly string[], allowed: (key: string) => boolean): Keys {
  return keys.every(allowed) ? undefined : keys.filter(allowed)
}
