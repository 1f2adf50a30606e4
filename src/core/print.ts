import { MAX_DEPTH } from './json-scan.ts'
import { piecesOf, STEP_CHARACTERS, type Steps } from './turns.ts'

/** The length of the JSON that is printed between two chances to yield to the event loop. */
export const PIECE_CHARACTERS = 8 * 1024

/** Lists the members or elements of a value, as `partsIn` does for a text. */
export function* partsOf(value: object, sorts = false): Iterable<[name: string, part: unknown]> {
  const names = Array.isArray(value) ? undefined : Object.keys(value)
  if (names === undefined) for (const element of value as unknown[]) yield ['', element]
  else for (const name of sorts ? names.sort() : names) yield [name, Reflect.get(value, name)]
}

/** Serialises `value` like `JSON.stringify`, with pauses. With `sorts`, members are in the order of their names. */
export function* printing(value: unknown, depth = 0, sorts = false): Steps<string | undefined> {
  if (typeof value === 'string' && !isFlat(value)) return yield* quoting(value)
  // Leave deeper values to `JSON.stringify`, which detects cycles.
  if (depth === MAX_DEPTH || !isPlainContainer(value)) return JSON.stringify(value)
  // Pause only at every 16th level, since a `yield` passes through all enclosing generators.
  if (depth % 16 === 0) yield
  const isArray = Array.isArray(value)
  const parts = new Parts()
  for (const [name, part] of partsOf(value, sorts)) {
    const text = isFlat(part) ? JSON.stringify(part) : yield* printing(part, depth + 1, sorts)
    if (!isArray && text === undefined) continue
    if (parts.add(isArray ? (text ?? 'null') : `${JSON.stringify(name)}:${text}`)) yield
  }
  return isArray ? `[${parts.text}]` : `{${parts.text}}`
}

/** True if a value prints fast enough without pauses. */
export function isFlat(value: unknown): boolean {
  return typeof value === 'string' ? value.length <= STEP_CHARACTERS : typeof value !== 'object'
}

function* quoting(text: string): Steps<string> {
  let json = '"'
  for (const piece of piecesOf(text)) yield void (json += JSON.stringify(piece).slice(1, -1))
  return `${json}"`
}

/** Builds a comma-separated list. Joins short items in chunks, since many small strings slow garbage collection. */
export class Parts {
  #joined = ''
  #piece: string[] = []
  #characters = 0

  get text(): string {
    return withComma(this.#joined, this.#piece.join())
  }

  /** Adds a part, and returns true if it is time to pause. */
  add(part: string): boolean {
    // Append a long part without `join`, which would copy it at each level of nesting.
    const isLong = part.length >= PIECE_CHARACTERS
    if (!isLong) this.#piece.push(part)
    if ((this.#characters += part.length + 1) < PIECE_CHARACTERS) return false
    this.#joined = withComma(this.text, isLong ? part : '')
    this.#piece = []
    this.#characters = 0
    return true
  }
}

function withComma(a: string, b: string): string {
  return a === '' || b === '' ? a + b : `${a},${b}`
}

export function isPlainContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') return false
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
}
