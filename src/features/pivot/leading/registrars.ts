import { pack, readText, readTuple, unpack } from '../../../core/codec.ts'
import { covers } from '../../../core/path.ts'
import type { Change, Store } from '../../../store/store.ts'
import { peerName } from '../protocol/address.ts'
import { readNote } from '../../../store/reading.ts'
import { serial } from '../../../core/serial.ts'

/** Prefix of the metadata records that hold each registered follower's permissions. */
const NOTES = 'pivot/registrar/'

/**
 * The name of the stored flag that says the leader tracks its followers' permissions. Followers registered before the
 * flag was set keep full permissions.
 */
const RECORDING_MARKER = 'pivot/registrars'

/** Prefix of the names of peers that use the pivot protocol. */
const PIVOT_PEER = peerName('')

/** The keys that a follower may change; undefined means all. */
type Keys = readonly string[] | undefined

export interface RegistrarsOptions {
  readonly store: Store
  readonly keys: readonly string[]
  /** Returns the keys replicated with a peer over its WebSocket link. */
  readonly sharedWith: (peer: string) => readonly string[]
}

/**
 * Records the permissions of the user who registered each follower. A follower may change only the
 * keys that this user could write at the time.
 */
export class Registrars {
  readonly #options: RegistrarsOptions
  readonly #rights = new Map<string, Keys>()
  readonly #inTurn = serial()

  constructor(options: RegistrarsOptions) {
    this.#options = options
  }

  /**
   * Loads each follower's saved permissions. If this node has never saved any permissions, it grants full access to the
   * followers in `registered`.
   */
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

  /**
   * True if the follower with the registration entry `path` may write to the replicated path or glob `key`. False if no
   * permissions are recorded for that follower.
   */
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

  /**
   * Saves a follower's permissions in the background. If the save fails, the permissions are lost at this node's next
   * restart. The loss then shows in the node's status.
   */
  #save(note: { name: string; value?: Uint8Array }): void {
    const { store } = this.#options
    this.#inTurn(() => store.saveNotes([note])).catch(() => undefined)
  }
}

/** Filters path patterns by `allowed`. Returns undefined, meaning "no restriction", if all of them pass. */
function allowedKeys(keys: readonly string[], allowed: (key: string) => boolean): Keys {
  return keys.every(allowed) ? undefined : keys.filter(allowed)
}
