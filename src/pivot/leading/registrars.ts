import { pack, readText, readTuple, unpack } from '../../core/codec.ts'
import { covers } from '../../core/path.ts'
import type { Change, Store } from '../../store/store.ts'
import { peerName } from '../protocol/address.ts'

/** Where the rights behind registrations lie among the store's notes. */
const NOTES = 'pivot/registrar/'

/** Says that registrations are noted: those from before that count as they did. */
const BEGUN = 'pivot/registrars'

/** Names of the peers of the pivot protocol; those that had to authenticate have a writer. */
const PIVOT_PEER = peerName('')

/** Keys that may be taken over from an address, or everything. */
type Keys = readonly string[] | undefined

/** The rights that registrations are held against. */
export interface RegistrarsOptions {
  readonly store: Store
  /** The keys that registered nodes share. */
  readonly keys: readonly string[]
  /** The keys shared with the peer that a registration came from by a link. */
  readonly sharedWith: (peer: string) => readonly string[]
}

/**
 * Knows on whose rights the address stands that an entry registers: what comes from there may change no key that its
 * registrar may not write. The rights are kept with the registration, as they were when it was written.
 */
export class Registrars {
  readonly #options: RegistrarsOptions
  readonly #rights = new Map<string, Keys>()
  #saving: Promise<unknown> = Promise.resolve()

  constructor(options: RegistrarsOptions) {
    this.#options = options
  }

  /** Reads what was noted; the first time, whatever is registered keeps what it had: everything. */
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

  /** An address is registered by this change. */
  registered(change: Change): void {
    const { path } = change.entry
    const keys = this.#keysOf(change)
    this.#rights.set(path, keys)
    this.#save({ name: NOTES + path, value: pack([keys ?? null]) })
  }

  /** The path registers nobody any more. */
  gone(path: string): void {
    if (this.#rights.delete(path)) this.#save({ name: NOTES + path })
  }

  /** True if what an address offers of a key may be taken over. One that nothing was noted of is not trusted. */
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

  /** A position that can't be noted is not trusted after the next start, and listed then. */
  #save(note: { name: string; value?: Uint8Array }): void {
    const { store } = this.#options
    this.#saving = this.#saving.then(() => store.saveNotes([note])).catch(() => undefined)
  }
}

/** The right to write all keys of today covers those that are added later. */
function some(keys: readonly string[], allowed: (key: string) => boolean): Keys {
  return keys.every(allowed) ? undefined : keys.filter(allowed)
}
