import { pack, readText, readTuple, unpack } from '../../../core/codec.ts'
import { covers } from '../../../core/path.ts'
import type { Change, Store } from '../../../store/store.ts'
import { peerName } from '../protocol/address.ts'
import { readNote } from '../../../store/reading.ts'
import { serial } from '../../../core/serial.ts'

/** Name prefix of the stored rights of each registration. */
const NOTES = 'pivot/registrar/'

/** Name of a stored marker, set once rights are recorded. Registrations made before it keep full rights. */
const RECORDING_MARKER = 'pivot/registrars'

/** Prefix of the peer names of pivot nodes. */
const PIVOT_PEER = peerName('')

/** The keys that a node may change; undefined means all. */
type Keys = readonly string[] | undefined

export interface RegistrarsOptions {
  readonly store: Store
  readonly keys: readonly string[]
  /** Returns the keys shared with a natively linked peer. */
  readonly sharedWith: (peer: string) => readonly string[]
}

/**
 * Records the write rights of the principal that registered each node. A node may change only the keys that this
 * principal could write at the time.
 */
export class Registrars {
  readonly #options: RegistrarsOptions
  readonly #rights = new Map<string, Keys>()
  readonly #inTurn = serial()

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
    const isRecording = (await readNote(store, RECORDING_MARKER)) !== undefined
    const unrecorded = registered.filter((path) => !this.#rights.has(path))
    // A node that leads no key restricts nobody. It restores records lost in a crash, since it may lead later.
    if (isRecording && (this.#options.keys.length > 0 || unrecorded.length === 0)) return
    const notes = unrecorded.map((path) => ({ name: NOTES + path, value: pack([null]) }))
    for (const path of unrecorded) this.#rights.set(path, undefined)
    await store.saveNotes([...notes, { name: RECORDING_MARKER, value: pack([1]) }])
  }

  registered(change: Change): void {
    const { path } = change.entry
    const keys = this.#keysOf(change)
    this.#rights.set(path, keys)
    this.#save({ name: NOTES + path, value: pack([keys ?? null]) })
  }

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
    if (by !== undefined) return allowedKeys(keys, (key) => by.may('write', key))
    if (from === '' || from.startsWith(PIVOT_PEER)) return undefined
    const shared = sharedWith(from)
    return allowedKeys(keys, (key) => shared.some((one) => covers(one, key)))
  }

  /** Saves rights in the background. If that fails, the node has no rights after a restart, and the status says so. */
  #save(note: { name: string; value?: Uint8Array }): void {
    const { store } = this.#options
    this.#inTurn(() => store.saveNotes([note])).catch(() => undefined)
  }
}

/** Filters keys by permission. If all are allowed, returns undefined, which also covers keys added later. */
function allowedKeys(keys: readonly string[], allowed: (key: string) => boolean): Keys {
  return keys.every(allowed) ? undefined : keys.filter(allowed)
}
