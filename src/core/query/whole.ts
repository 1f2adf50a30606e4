import { nameIn, partsIn } from '../json.ts'
import { type Key, keyOfJson, rankOf, type WholeValue } from './key.ts'
import { folded, momentOf } from './texts.ts'

/** Reads the parts of a JSON value on demand, and keeps them. */
export class ParsedValue implements WholeValue {
  readonly isInArray: boolean
  readonly #json: string
  #elements: Set<Key> | undefined
  #wasSearched = false
  #examples: Key[] | undefined
  #extremes: Key[] | undefined
  #period: Key[] | undefined
  #folded: { readonly text: string | undefined } | undefined

  constructor(json: string | undefined, isInArray: boolean) {
    this.#json = json ?? ''
    this.isInArray = isInArray
  }

  get elements(): ReadonlySet<Key> | undefined {
    return this.#json[0] === '[' ? (this.#elements ??= new Set(elementKeys(this.#json))) : undefined
  }

  hasAny(keys: ReadonlySet<Key>): boolean {
    // A single search is cheaper without a set, and may end early.
    const known = this.#wasSearched ? this.elements : this.#elements
    this.#wasSearched = true
    const [few, many] =
      known && known.size > keys.size ? [keys, known] : [known ?? elementKeys(this.#json), keys]
    for (const key of few) if (many.has(key)) return true
    return false
  }

  get examples(): readonly Key[] {
    if (this.#examples) return this.#examples
    const byType = new Map<number, Key>()
    for (const key of this.elements ?? []) byType.set(rankOf(key), key)
    return (this.#examples = [...byType.values()])
  }

  get extremes(): readonly Key[] {
    return (this.#extremes ??= [
      ...this.#ends((key) =>
        typeof key === 'number' || typeof key === 'bigint' ? key : undefined,
      ),
      ...this.#ends((key) => (typeof key === 'string' ? key : undefined)),
    ])
  }

  get period(): readonly Key[] {
    return (this.#period ??= this.#ends(momentOf))
  }

  get folded(): string | undefined {
    return (this.#folded ??= { text: foldedTexts(this.#json) }).text
  }

  /** Returns the elements with the lowest and the highest measure; none if no element has one. */
  #ends(measureOf: (key: Key) => string | number | bigint | undefined): Key[] {
    const ends: Key[] = []
    let lowest, highest
    for (const key of this.elements ?? []) {
      const measure = measureOf(key)
      if (measure === undefined) continue
      if (lowest === undefined || measure < lowest) [lowest, ends[0]] = [measure, key]
      if (highest === undefined || measure > highest) [highest, ends[1]] = [measure, key]
    }
    return ends
  }
}

/** Folding turns line ends into spaces, so no search matches across two of the joined texts. */
function foldedTexts(json: string): string | undefined {
  const fold = (text: string) => folded(stringAt(text, 0, text.length) ?? '')
  if (json[0] !== '[') return json[0] === '"' ? fold(json) : undefined
  const texts: string[] = []
  for (const [, element] of partsIn(json)) if (element[0] === '"') texts.push(fold(element))
  return texts.length === 0 ? undefined : texts.join('\n')
}

/** Yields the keys of an array's elements, and none for any other value. */
export function* elementKeys(json: string | undefined): Generator<Key> {
  if (json?.[0] === '[') for (const [, element] of partsIn(json)) yield keyOfField(element)
}

/** Reads a JSON string; null if it is malformed. Invalid JSON from a peer must not fail a whole query. */
export function stringAt(data: string, start: number, end: number): string | null {
  try {
    return nameIn(data, start, end)
  } catch {
    return null
  }
}

/** Converts a field's JSON text to the value that queries compare. Invalid JSON counts as a missing field. */
export function keyOfField(json: string | undefined): Key {
  try {
    return json === undefined ? undefined : keyOfJson(json)
  } catch {
    return undefined
  }
}
