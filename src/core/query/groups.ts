import { canonical } from './canonical.ts'
import { namesOf } from './field-name.ts'
import { COMPOSITE, compareKeys, type Fields, type Key, MAX_KEY_CHARACTERS } from './key.ts'
import type { CountQuery, GroupKey } from './options.ts'
import { assertField, type Refuse } from './query.ts'
import { isSetField } from './sets.ts'

const MAX_FIELDS = 4
const MAX_GROUPS = 10_000

/** Bounds the work on one entry: two short arrays already have thousands of pairs. */
const MAX_COMBINATIONS = 1000

/** Bounds the answer to what one field can give. Each group repeats the values that it shares with others. */
const MAX_CHARACTERS = MAX_GROUPS * MAX_KEY_CHARACTERS

/** The groups that share their values of the first fields. Only a leaf has a total. */
interface Branch<Total> {
  /** The length of the texts among those values. */
  readonly characters: number
  next?: Map<Key, Branch<Total>>
  total?: Total
}

/** Lists the fields that a count reads besides those of its conditions. */
export function countedFields({ groupBy, sum }: CountQuery): string[] {
  return [groupBy, sum].flat().filter((field) => field !== undefined)
}

/** The groups of a count, by the values of one field or several. */
export class Groups<Total extends { add(amount: number): void }> {
  readonly #groupBy: string | readonly string[]
  readonly #fields: readonly string[]
  readonly #newTotal: () => Total
  readonly #refuse: (why: string) => never
  readonly #root: Branch<Total> = { characters: 0 }
  #size = 0
  #characters = 0

  constructor(groupBy: string | readonly string[], newTotal: () => Total, refuse: Refuse) {
    this.#groupBy = groupBy
    this.#fields = Array.isArray(groupBy) ? Array.from<string>(groupBy) : [groupBy as string]
    this.#newTotal = newTotal
    this.#refuse = (why) => refuse('groupBy', groupBy, why)
    const { length } = this.#fields
    if (length === 0 || length > MAX_FIELDS) this.#refuse(`name from 1 to ${MAX_FIELDS} fields`)
    for (const field of this.#fields)
      if (!isSetField(field)) assertField('groupBy', field ?? null, refuse)
    if (new Set(this.#fields.map(canonical)).size < length) this.#refuse('name each field once')
  }

  /** Adds an entry's amount to each group in which it counts. */
  add(fields: Fields, amount: number): void {
    if (this.#fields.length > 1) this.#assertCombinable(fields)
    this.#addBelow(this.#root, 0, fields, amount)
  }

  #addBelow(branch: Branch<Total>, depth: number, fields: Fields, amount: number): void {
    if (depth === this.#fields.length)
      return (branch.total ??= this.#startGroup(branch.characters)).add(amount)
    const next = (branch.next ??= new Map<Key, Branch<Total>>())
    for (const key of readValues(fields, this.#fields[depth]!)) {
      let child = next.get(key)
      if (child === undefined) {
        child = { characters: branch.characters + (typeof key === 'string' ? key.length : 0) }
        next.set(key, child)
      }
      this.#addBelow(child, depth + 1, fields, amount)
    }
  }

  /** Lists the groups by the value of the first field, then by that of the second, and so on. */
  sorted(): [GroupKey, Total][] {
    const listBelow = ({ next, total }: Branch<Total>, keys: Key[]): [GroupKey, Total][] => {
      if (total !== undefined) return [[this.#describe(keys), total]]
      return [...(next ?? [])]
        .sort(([a], [b]) => compareKeys(a, b))
        .flatMap(([key, branch]) => listBelow(branch, [...keys, key]))
    }
    return listBelow(this.#root, [])
  }

  #describe(keys: readonly Key[]): GroupKey {
    const values = keys.map((key) => (key === COMPOSITE ? {} : key))
    if (typeof this.#groupBy === 'string')
      return values[0] === undefined ? {} : { value: values[0] }
    const named = this.#fields.map((field, at) => [field, values[at]] as const)
    return { values: Object.fromEntries(named.filter(([, value]) => value !== undefined)) }
  }

  #startGroup(characters: number): Total {
    if (++this.#size > MAX_GROUPS)
      this.#refuse(`it has more than ${MAX_GROUPS} values; narrow it with where`)
    this.#characters += characters
    if (typeof this.#groupBy !== 'string') this.#characters += this.#fields.join('').length
    if (this.#characters > MAX_CHARACTERS)
      this.#refuse(`its groups have more than ${MAX_CHARACTERS} characters; narrow it with where`)
    return this.#newTotal()
  }

  #assertCombinable(fields: Fields): void {
    const composites = this.#fields.filter((field) => fields(field) === COMPOSITE)
    if (composites.length < 2) return
    const lengths = composites
      .map((field) => readValues(fields, field).length)
      .filter((length) => length > 1)
    if (lengths.length > 1 && lengths.reduce((all, length) => all * length) > MAX_COMBINATIONS)
      this.#refuse(`the arrays of one entry have more than ${MAX_COMBINATIONS} combinations`)
    // The article of one line of an order would be paired with the colour of another.
    const parents = composites
      .filter((field) => fields.whole!(field).isInArray)
      .map((field) => namesOf(field)[0])
    const shared = parents.find((parent, at) => parents.indexOf(parent) < at)
    if (shared !== undefined)
      this.#refuse(`name only one field inside '${shared}', or store each element as an entry`)
  }
}

/** Lists the values under which an entry counts: each different element of an array, or else the field's value. */
function readValues(fields: Fields, field: string): Key[] {
  const key = fields(field)
  const elements = key === COMPOSITE ? fields.whole!(field).elements : undefined
  if (elements === undefined) return [key]
  return elements.size === 0 ? [undefined] : [...elements]
}
