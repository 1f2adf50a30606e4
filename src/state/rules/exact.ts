import { joinMembers, jsonKind, splitElements, splitMembers } from '../../core/json.ts'

/** The deepest level searched for unchanged parts. */
const MAX_DEPTH = 8

/**
 * Restores the original text of the parts that a filter left unchanged, so that numbers keep their exact digits.
 * @param text the original, valid JSON
 * @param after the filter's result, from `JSON.stringify`
 */
export function withOriginalText(text: string, after: string, depth = 0): string {
  if (text === after || JSON.stringify(JSON.parse(text)) === after) return text
  const kind = jsonKind(after)
  if (depth === MAX_DEPTH || kind !== jsonKind(text)) return after
  if (kind === 'object') {
    const before = splitMembers(text)
    const members = splitMembers(after)
    for (const [name, value] of members) {
      const old = before.get(name)
      if (old !== undefined) members.set(name, withOriginalText(old, value, depth + 1))
    }
    return joinMembers(members)
  }
  if (kind !== 'array') return after
  const before = splitElements(text)
  const elements = splitElements(after)
  if (elements.length !== before.length) return after
  return `[${elements.map((value, at) => withOriginalText(before[at]!, value, depth + 1)).join(',')}]`
}
