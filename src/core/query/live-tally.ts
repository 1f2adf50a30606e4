import { firstWhere } from '../binary-search.ts'
import { compareGroups, type Group } from './groups.ts'
import type { Fields } from './key.ts'
import type { GroupKey, Total } from './options.ts'
import { Tally } from './tally.ts'

/** The memory of a counted entry apart from its path, and that of each of its amounts and groups, in characters. */
const ROW_CHARACTERS = 120
const CELL_CHARACTERS = 8

/** The usual length of a count or a sum as JSON, with its name. */
const TOTAL_CHARACTERS = 24

/** What one entry has added. */
interface Row {
  readonly amounts: readonly number[]
  readonly groups: readonly Group[]
}

interface Listed {
  readonly group: Group
  readonly shown: Total & GroupKey
}

/** A change of the sorted list of groups, as in a JSON Patch. */
export interface GroupChange {
  readonly op: 'add' | 'replace' | 'remove'
  readonly at: number
  readonly value?: Total & GroupKey
}

/** A tally that follows changes. It remembers what each path has added, so a repeated change does no harm. */
export class LiveTally extends Tally {
  /** The memory of the counted entries, in characters. */
  characters = 0
  readonly #rows = new Map<string, Row>()
  readonly #listed: Listed[] = []
  /** The groups that have changed since they were listed. One that has ended comes before its successor. */
  readonly #touched = new Set<Group>()

  /** The approximate length of the result as JSON. */
  get resultCharacters(): number {
    const each = TOTAL_CHARACTERS * (1 + this.summed.length)
    return each * (1 + this.#listed.length) + (this.groups?.characters ?? 0)
  }

  get paths(): Iterable<string> {
    return this.#rows.keys()
  }

  /**
   * Counts an entry in place of its earlier version. Returns false if that has changed nothing.
   * @param fields undefined if the entry does not count
   */
  set(path: string, fields: Fields | undefined): boolean {
    const before = this.#rows.get(path)
    const after = fields && this.#readRow(fields)
    if (before && after ? isSameRow(before, after) : before === after) return false
    if (after) this.#rows.set(path, after)
    else this.#rows.delete(path)
    if (after) this.#count(path, after, 1)
    if (before) this.#count(path, before, -1)
    return true
  }

  /** Brings the list of groups up to date, and returns its changes in order. */
  settle(): GroupChange[] {
    const listed = this.#listed
    const changes: GroupChange[] = []
    for (const group of this.#touched) {
      const at = firstWhere(listed.length, (each) => compareGroups(listed[each]!.group, group) >= 0)
      const isListed = listed[at]?.group === group
      if (group.sums.count > 0) {
        const shown = this.describeGroup(group)
        listed.splice(at, isListed ? 1 : 0, { group, shown })
        changes.push({ op: isListed ? 'replace' : 'add', at, value: shown })
      } else if (isListed) {
        listed.splice(at, 1)
        changes.push({ op: 'remove', at })
      }
    }
    this.#touched.clear()
    return changes
  }

  protected override listGroups(): (Total & GroupKey)[] {
    this.settle()
    return this.#listed.map(({ shown }) => shown)
  }

  #readRow(fields: Fields): Row {
    const amounts = this.readAmounts(fields)
    const groups: Group[] = []
    this.groups?.visit(fields, (group) => groups.push(group))
    // An array that has grown by `push` keeps room for 17 elements.
    return { amounts, groups: groups.slice() }
  }

  #count(path: string, { amounts, groups }: Row, sign: 1 | -1): void {
    const cells = amounts.length + groups.length
    this.characters += sign * (path.length + ROW_CHARACTERS + CELL_CHARACTERS * cells)
    this.all.add(amounts, sign)
    for (const group of groups) {
      group.sums.add(amounts, sign)
      this.#touched.add(group)
      if (group.sums.count === 0) this.groups!.delete(group)
    }
  }
}

function isSameRow(a: Row, b: Row): boolean {
  return (
    a.amounts.every((amount, at) => amount === b.amounts[at]) &&
    a.groups.length === b.groups.length &&
    a.groups.every((group, at) => group === b.groups[at])
  )
}
