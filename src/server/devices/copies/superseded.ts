import { pack, unpack } from '../../../core/codec.ts'
import type { NodePosition } from '../../../core/protocol/recovery.ts'
import type { Env } from '../../../core/env.ts'
import { hashOfPath } from '../../../core/hash-tree.ts'
import { serial } from '../../../core/serial.ts'
import { readMetadata } from '../../../store/reading.ts'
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

  async at(path: string): Promise<LostVersion[]> {
    return (await this.#read(nameOf(path)))
      .filter(([hash]) => hash === this.#hashOf(path))
      .map(([, stamp, position]) => ({ path, stamp: BigInt(stamp), position }))
  }

  add(versions: readonly LostVersion[]): Promise<void> {
    return this.#inOrder(async () => {
      const slots = new Map<string, Row[]>()
      for (const { path, stamp, position } of versions) {
        const name = nameOf(path)
        const row: Row = [this.#hashOf(path), `${stamp}`, position]
        slots.set(name, [...(slots.get(name) ?? (await this.#read(name))), row].slice(-ROWS_KEPT))
      }
      const records = [...slots].map(([name, rows]) => ({
        name,
        value: pack(JSON.stringify(rows)),
      }))
      await this.#store.saveNotes(records)
    })
  }

  async #read(name: string): Promise<Row[]> {
    const bytes = await readMetadata(this.#store, name)
    return bytes ? (JSON.parse(unpack(bytes) as string) as Row[]) : []
  }

  /** A deleted entry must not leave its path behind. */
  #hashOf(path: string): string {
    return this.#env.hash(path).slice(0, 32)
  }
}

function nameOf(path: string): string {
  return `${RECORD.superseded}${hashOfPath(path) % SLOTS}`
}
