import type { Names } from '../../../features/transfer/comparison.ts'
import { table } from '../../table.ts'

const MAX_ROWS = 100
const EXAMPLE_CHARACTERS = 30

const KINDS = ['added', 'changed', 'removed'] as const
type Kind = (typeof KINDS)[number]

interface Row extends Record<Kind, number> {
  example: string
  /** The index in `KINDS` of the example's kind. A destructive change is the most useful example. */
  rank: number
}

/** Counts for each field the values that an import adds, changes and removes. */
export class FieldChanges {
  readonly #rows = new Map<string, Row>()

  /** @param values the JSON texts, as far as they are known */
  add(
    kind: Kind,
    path: string,
    names: Names,
    values: { before?: string | undefined; after?: string } = {},
  ): void {
    const name = names.length === 0 ? '(whole value)' : names.join('.')
    const row = this.#rows.get(name) ?? { added: 0, changed: 0, removed: 0, example: '', rank: -1 }
    this.#rows.set(name, row)
    row[kind]++
    if (KINDS.indexOf(kind) <= row.rank) return
    const [before, after] = [values.before, values.after].map(shortened)
    const change = { added: after, changed: `${before} -> ${after}`, removed: 'removed' }[kind]
    Object.assign(row, { example: `${path}: ${change}`, rank: KINDS.indexOf(kind) })
  }

  /** Returns the lines of a table; none if nothing changes. */
  get lines(): string[] {
    if (this.#rows.size === 0) return []
    const rows = [...this.#rows].slice(0, MAX_ROWS).map(([name, row]) => {
      return [name, ...KINDS.map((kind) => String(row[kind])), row.example]
    })
    const more = this.#rows.size - rows.length
    return [
      ...table([['field', ...KINDS, 'example'], ...rows]),
      ...(more > 0 ? [`and ${more} more fields`] : []),
    ]
  }
}

function shortened(text = '?'): string {
  return text.length > EXAMPLE_CHARACTERS ? `${text.slice(0, EXAMPLE_CHARACTERS - 1)}…` : text
}
