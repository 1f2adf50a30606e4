import BTreeModule from 'sorted-btree'
import { type Entry, timestampOf } from '../../../../core/entry.ts'
import { skerryError } from '../../../../core/errors.ts'
import { jsonKind, fieldsIn } from '../../../../core/json.ts'
import { type Matcher, MAX_SEARCHED_CHARACTERS } from './matcher.ts'
import type { Search } from './search.ts'

/** The deepest row that paging can reach: all earlier rows are held in memory while a page is built. */
const MAX_ROWS = 200_000

/** Strings are sorted by only this many leading characters, to bound memory. */
const SORTED_CHARACTERS = 48

const SORT = /^(-?)(?:(path|changed|rank)|data\.(.+))$/s

type Key = number | bigint | string | undefined

type Row = readonly [key: Key, path: string]

/** Selects one page from a stream of entries, sorted by a column. */
export class Ranking {
  total = 0
  readonly needsValues: boolean
  readonly #rows: BTreeModule.default<Row, undefined>
  readonly #keyOf: (entry: Entry) => Key
  readonly #skipped: number
  readonly #kept: number

  /**
   * @param sort `path`, `changed`, `rank` or `data.FIELD`; a `-` before it reverses the order
   * @throws SKERRY_RANGE_INVALID
   */
  constructor(sort: string, { page, limit }: Search, matcher: Matcher) {
    const [known, minus, column, field] = SORT.exec(sort) ?? []
    if (known === undefined) {
      throw skerryError('RANGE_INVALID', 'sort', sort, 'use path, changed, rank or data.FIELD')
    }
    this.needsValues = field !== undefined
    this.#kept = page * limit
    this.#skipped = this.#kept - limit
    if (this.#kept > MAX_ROWS) {
      throw skerryError('RANGE_INVALID', 'page', page, `narrow the search to ${MAX_ROWS} entries`)
    }
    if (field !== undefined) this.#keyOf = ({ data }) => fieldKey(data!, field)
    else if (column === 'rank' && matcher.needsValues)
      this.#keyOf = ({ path, data }) => -matcher.score(path, data!)
    else this.#keyOf = column === 'changed' ? timestampOf : ({ path }) => path
    const direction = minus === '' ? 1 : -1
    this.#rows = new BTreeModule.default<Row, undefined>(
      undefined,
      (a, b) =>
        rankOf(a[0]) - rankOf(b[0]) || direction * compare(a[0], b[0]) || compare(a[1], b[1]),
    )
  }

  add(entry: Entry): void {
    this.total++
    this.#rows.set([this.#keyOf(entry), entry.path], undefined)
    if (this.#rows.size > this.#kept) this.#rows.delete(this.#rows.maxKey()!)
  }

  get paths(): string[] {
    return this.#rows
      .keysArray()
      .slice(this.#skipped)
      .map(([, path]) => path)
  }
}

function fieldKey(data: string, field: string): Key {
  if (data.length > MAX_SEARCHED_CHARACTERS || jsonKind(data) !== 'object') return undefined
  const text = fieldsIn(data).get(field)
  if (text === undefined || /^[[{n]/.test(text)) return undefined
  const value = JSON.parse(text) as number | string | boolean
  return typeof value === 'number' ? value : String(value).slice(0, SORTED_CHARACTERS).toUpperCase()
}

/** Ranks a sort value by type: numbers, then strings, then missing values, whatever the sort direction. */
function rankOf(key: Key): number {
  return key === undefined ? 2 : Number(typeof key === 'string')
}

function compare(a: Key = 0, b: Key = 0): number {
  return a < b ? -1 : Number(a > b)
}
