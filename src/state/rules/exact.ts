import { joinMembers, jsonKind, parsing, splitElements, splitMembers } from '../../core/json.ts'
import { STEP_CHARACTERS, type Steps } from '../../core/turns.ts'

/** The nesting depth to which a filter's result is compared with its input, to keep the text of unchanged parts. */
const MAX_DEPTH = 8

/** The nesting depth to which a value is serialised in steps. `JSON.stringify` does the rest, and detects cycles. */
const MAX_PRINTED_DEPTH = 128

/** The number of JSON members and array elements to process before yielding to the event loop. */
const PARTS_IN_STEP = 128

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
  const normal = yield* printingLike(text, yield* parsing(text))
  if (normal === after) return text
  const kind = jsonKind(after)
  if (normal === text || depth === MAX_DEPTH || kind !== jsonKind(text)) return after
  yield
  if (kind === 'object') {
    const before = splitMembers(text)
    yield
    const members = splitMembers(after)
    for (const [name, value] of members) {
      const old = before.get(name)
      if (old !== undefined)
        yield void members.set(name, yield* withOriginalText(old, value, depth + 1))
    }
    return joinMembers(members)
  }
  if (kind !== 'array') return after
  const before = splitElements(text)
  yield
  const elements = splitElements(after)
  if (elements.length !== before.length) return after
  for (const [at, old] of before.entries()) {
    elements[at] = yield* withOriginalText(old, elements[at]!, depth + 1)
    if (at % PARTS_IN_STEP === 0) yield
  }
  return `[${elements.join(',')}]`
}

/** Serialises `value` like `JSON.stringify`. Yields periodically if the value's original JSON `text` is long. */
function* printingLike(text: string, value: unknown): Steps<string | undefined> {
  return text.length < STEP_CHARACTERS ? JSON.stringify(value) : yield* printing(value, 0)
}

function* printing(value: unknown, depth: number): Steps<string | undefined> {
  if (depth === MAX_PRINTED_DEPTH || !isPlainContainer(value)) return JSON.stringify(value)
  yield
  const names = Array.isArray(value) ? undefined : Object.keys(value)
  const parts: string[] = []
  for (let at = 0; at < (names ?? (value as unknown[])).length; at++) {
    if (at % PARTS_IN_STEP === PARTS_IN_STEP - 1) yield
    const part: unknown = Reflect.get(value, names?.[at] ?? at)
    const text = typeof part === 'object' ? yield* printing(part, depth + 1) : JSON.stringify(part)
    if (names === undefined) parts.push(text ?? 'null')
    else if (text !== undefined) parts.push(`${JSON.stringify(names[at])}:${text}`)
  }
  return names === undefined ? `[${parts.join(',')}]` : `{${parts.join(',')}}`
}

function isPlainContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') return false
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
}
