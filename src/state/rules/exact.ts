import { jsonKind, parsing, partsIn } from '../../core/json.ts'
import { STEP_CHARACTERS, type Steps } from '../../core/turns.ts'

/** The nesting depth to which a filter's result is compared with its input, to keep the text of unchanged parts. */
const MAX_DEPTH = 8

/** The nesting depth to which a value is serialised in steps. `JSON.stringify` does the rest, and detects cycles. */
const MAX_PRINTED_DEPTH = 128

/** The length of the JSON that is printed between two chances to yield to the event loop. */
const PIECE_CHARACTERS = 8 * 1024

/** Matches integer keys. JavaScript lists them first, so their order is ignored. */
const INDEX = /^(0|[1-9]\d{0,9})$/

/**
 * Prints a filter's result as JSON. Unchanged parts keep their original text, so that numbers keep their exact digits.
 * @param text the filter's input, valid JSON
 * @throws TypeError if JSON can't express the value
 */
export function* restating(text: string, value: unknown): Steps<string> {
  const after = yield* printingLike(text, value)
  if (after === undefined) throw new TypeError('what it returned is not JSON')
  return yield* withOriginalText(text, after, 0)
}

function* withOriginalText(text: string, after: string, depth: number): Steps<string> {
  if (text === after) return text
  const kind = jsonKind(after)
  const isSplit = depth < MAX_DEPTH && kind === jsonKind(text) && ['object', 'array'].includes(kind)
  // Compare long values part by part only, since parsing them again would take much memory.
  if (!isSplit || text.length < STEP_CHARACTERS) {
    const normal = yield* printingLike(text, yield* parsing(text))
    if (normal === after) return text
    if (normal === text || !isSplit) return after
  }
  return yield* (kind === 'object' ? withOriginalMembers : withOriginalElements)(text, after, depth)
}

function* withOriginalMembers(text: string, after: string, depth: number): Steps<string> {
  const before = new Map<string, string>()
  for (const [name, value] of partsIn(text)) {
    if (before.set(name, value).size % 128 === 0 || value.length > PIECE_CHARACTERS) yield
  }
  const order = [...before.keys()].filter((name) => !INDEX.test(name)).values()
  const parts = new Parts()
  let [isSame, count] = [true, 0]
  for (const [name, value] of partsIn(after)) {
    const old = before.get(name)
    const restated = yield* withOriginalText(old ?? value, value, depth + 1)
    isSame &&= restated === old && (INDEX.test(name) || name === order.next().value)
    count++
    if (parts.add(`${JSON.stringify(name)}:${restated}`)) yield
  }
  return isSame && count === before.size ? text : `{${parts.text}}`
}

function* withOriginalElements(text: string, after: string, depth: number): Steps<string> {
  const before = partsIn(text)
  const parts = new Parts()
  let isSame = true
  for (const [, value] of partsIn(after)) {
    const old = before.next().value?.[1]
    if (old === undefined) return after
    const restated = yield* withOriginalText(old, value, depth + 1)
    isSame &&= restated === old
    if (parts.add(restated)) yield
  }
  if (!before.next().done) return after
  return isSame ? text : `[${parts.text}]`
}

/** Serialises `value` like `JSON.stringify`. Yields periodically if the value's original JSON `text` is long. */
function* printingLike(text: string, value: unknown): Steps<string | undefined> {
  return text.length < STEP_CHARACTERS ? JSON.stringify(value) : yield* printing(value, 0)
}

function* printing(value: unknown, depth: number): Steps<string | undefined> {
  if (depth === MAX_PRINTED_DEPTH || !isPlainContainer(value)) return JSON.stringify(value)
  yield
  const names = Array.isArray(value) ? undefined : Object.keys(value)
  const parts = new Parts()
  for (let at = 0; at < (names ?? (value as unknown[])).length; at++) {
    const part: unknown = Reflect.get(value, names?.[at] ?? at)
    const text = typeof part === 'object' ? yield* printing(part, depth + 1) : JSON.stringify(part)
    if (names !== undefined && text === undefined) continue
    if (parts.add(names ? `${JSON.stringify(names[at])}:${text}` : (text ?? 'null'))) yield
  }
  return names === undefined ? `[${parts.text}]` : `{${parts.text}}`
}

/** Joins JSON parts with commas, in chunks. Many small live strings would slow the garbage collector. */
class Parts {
  #joined = ''
  #piece: string[] = []
  #characters = 0

  get text(): string {
    const isJoined = this.#joined !== '' && this.#piece.length > 0
    return `${this.#joined}${isJoined ? ',' : ''}${this.#piece.join()}`
  }

  /** Adds a part, and returns true if it is time to pause. */
  add(part: string): boolean {
    this.#piece.push(part)
    if ((this.#characters += part.length + 1) < PIECE_CHARACTERS) return false
    this.#joined = this.text
    this.#piece = []
    this.#characters = 0
    return true
  }
}

function isPlainContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') return false
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
}
