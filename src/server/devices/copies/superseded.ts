import type { NodePosition } from '../../../core/protocol/recovery.ts'
import type { Env } from '../../../core/env.ts'
import { hashOfPath } from '../../../core/hash-tree.ts'
import { serial } from '../../../core/serial.ts'
import { encodeRecord, readRecord } from '../../../store/metadata.ts'
import { RECORD } from '../../../store/records.ts'
import type { Store } from '../../../store/store.ts'

/** These bound the records. The copies of a forgotten version are listed. */
const SLOTS = 65_536
const ROWS_KEPT = 8

/** A version that a device had at a lost position. */
export interface LostVersion {
  readonly path: string
  readonly stamp: bigint
  readonly position: NodePosition
}

type Row = [pathHash: string, stamp: string, position: NodePosition]

/** Stores the versions that their users have replaced or deleted before they learnt of the node's loss. */
export class SupersededVersions {
  readonly #store: Store
  readonly #env: Env
  readonly #inOrder = serial()

  constructor(store: Store, env: Env) {
    this.#store = store
    this.#env = env
  }

  at(path: string): LostVersion[] {
    return this.#read(nameOf(path))
      .filter(([hash]) => hash === this.#hashOf(path))
      .map(([, stamp, position]) => ({ path, stamp: BigInt(stamp), position }))
  }

  add(versions: readonly LostVersion[]): Promise<void> {
    return this.#inOrder(async () => {
      const slots = new Map<string, Row[]>()
      for (const { path, stamp, position } of versions) {
        const name = nameOf(path)
        const row: Row = [this.#hashOf(path), `${stamp}`, position]
        slots.set(name, [...(slots.get(name) ?? this.#read(name)), row].slice(-ROWS_KEPT))
      }
      await this.#store.saveNotes(Array.from(slots, ([name, rows]) => encodeRecord(name, rows)))
    })
  }

  #read(name: string): Row[] {
    return readRecord<Row[]>(this.#store, name) ?? []
  }

  /** A deleted entry must not leave its path behind. */
  #hashOf(path: string): string {
    return this.#env.hash(path).slice(0, 32)
  }
}

function nameOf(path: string): string {
  return `${RECORD.superseded}${hashOfPath(path) % SLOTS}`
}
