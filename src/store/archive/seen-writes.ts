import { readStamp, readText, readTuple } from '../../core/codec.ts'
import { type Entry, stampOf } from '../../core/entry.ts'
import { isMergedOrigin } from '../../core/members/entries.ts'

export type Seen = readonly [origin: string, stamp: bigint]

/** Limits per path: remembered origin nodes, and remembered writes without an origin. */
const MAX_NAMED = 16
const MAX_NAMELESS = 16

/**
 * Detects losing versions that this node has received before. A node's timestamps only rise, so the newest covers all
 * its earlier writes. Writes of pivot peers have no origin, and are remembered individually.
 */
export class SeenWrites {
  readonly seen: Seen[]

  constructor(seen: readonly Seen[]) {
    this.seen = [...seen]
  }

  static read(value: unknown): Seen[] {
    return readTuple(value, 'writes').map((each) => {
      const [origin, stamp] = readTuple(each, 'write')
      return [readText(origin, 'origin'), readStamp(stamp, 'stamp')] as const
    })
  }

  knows(entry: Entry): boolean {
    const stamp = stampOf(entry)
    return this.seen.some(([origin, last]) => {
      if (origin !== entry.origin) return false
      return origin === '' ? last === stamp : last >= stamp
    })
  }

  /** Remembers a write, and forgets the oldest origin if there are too many. */
  note(entry: Entry): void {
    if (this.knows(entry)) return
    const { origin } = entry
    if (origin !== '') {
      const at = this.seen.findIndex(([other]) => other === origin)
      if (at !== -1) this.seen.splice(at, 1)
    }
    this.seen.push([origin, stampOf(entry)])
    this.#forget(isNameless, MAX_NAMELESS)
    this.#forget((each) => !isNameless(each), MAX_NAMED)
  }

  #forget(kind: (origin: string) => boolean, most: number): void {
    const own = this.seen.filter(([origin]) => kind(origin))
    if (own.length > most) this.seen.splice(this.seen.indexOf(own[0]!), 1)
  }
}

function isNameless(origin: string): boolean {
  return origin === '' || isMergedOrigin(origin)
}
