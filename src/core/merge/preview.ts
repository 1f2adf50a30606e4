import type { Entry } from '../entry.ts'
import { applyPaged, joinPaged, type Version } from './encoding/paged.ts'
import { idRangesIn, rowsAt, startsOf } from './encoding/pages.ts'
import { versionIn } from './entries.ts'
import type { Edit } from './rule/addition.ts'
import { changesOf, countStanding } from './rule/changes.ts'
import { FIRST_ROW_SLOT, type IdRange } from './rule/ledger.ts'
import { forgottenBefore } from './rule/removals.ts'

/** A row is accepted after its timestamp, or earlier by as much as clocks may differ. An hour is ample for that. */
const DRIFT_NS = 3_600_000_000_000n

const DEVICE = { origin: 'device' }

/** An entry as it will be once some writes of an offline client have arrived from another node. Nothing is stored. */
export class Preview {
  #version: Version
  /** The timestamps of the entry's writes. A client's timestamps are unique enough to identify its writes. */
  readonly #timestamps = new Set<bigint>()
  readonly #folded: readonly IdRange[]
  readonly #forgottenBefore: bigint

  /** @param since the timestamp of the oldest write that will be tried */
  constructor(entry: Entry, since: bigint) {
    const { fields, pages } = (this.#version = versionIn(entry))
    for (const { assignment } of fields.values())
      if (assignment) this.#timestamps.add(assignment.stamp)
    for (const start of startsOf(pages).slice(1).reverse()) {
      const rows = rowsAt(pages, start)
      for (const { stamp } of rows) this.#timestamps.add(stamp)
      if (rows[0]!.serial < since - DRIFT_NS) break
    }
    this.#folded = idRangesIn(pages).filter(({ sender }) => !sender.startsWith(' '))
    this.#forgottenBefore = forgottenBefore(this.#version)
  }

  get data(): string | null {
    const { whole, object } = this.#version
    return whole.instead === undefined ? object : whole.instead
  }

  /** Tries a `set`, or a delete for null. Returns false if the entry has it, or a later one. */
  replace(timestamp: bigint, data: string | null): boolean {
    if (this.#version.whole.stamp >= timestamp) return false
    const whole = versionIn({ path: '', created: timestamp, updated: 0n, ...DEVICE, data })
    this.#version = joinPaged(this.#version, whole)
    return true
  }

  /**
   * Tries a patch or an addition. Returns false if the entry has it, may have folded it, or has overruled it.
   * @param patched applies the write to an object
   */
  edit(stamp: bigint, edit: Edit, patched: (object: string) => string): boolean {
    const version = this.#version
    if (stamp <= version.whole.stamp || stamp < this.#forgottenBefore) return false
    if (this.#timestamps.has(stamp) || version.whole.instead !== undefined) return false
    const changes = changesOf(version, patched(version.object), edit)
    const mayBeFolded = this.#folded.some(({ first, last }) => first <= stamp && stamp <= last)
    if (changes.added.length > 0 && mayBeFolded) return false
    const source = `${DEVICE.origin} ${FIRST_ROW_SLOT}`
    const editor = { stamp, author: DEVICE, source, serial: stamp, id: 0n }
    this.#version = applyPaged(version, changes, editor)
    return countStanding(this.#version, changes, editor) > 0
  }
}
