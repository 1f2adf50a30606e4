import { excerpt } from '../../core/errors/excerpt.ts'
import { faultOf } from '../../core/json-syntax.ts'
import { isSameInOrder, valueEnd, valueStart } from '../../core/json.ts'

/** Matches a string with the colon that makes it a name, a brace, or the end of a line. */
const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*")(?=\s*(:)?)|[{}\n]/g

/**
 * Parses settings that may hold secrets. The errors of `JSON.parse` may quote the text, or lack a position.
 * @throws Error that names the line
 */
export function parseSecretJson(text: string): unknown {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    throw new Error(`it is not JSON: see line ${describeFault(text)}`)
  }
  assertNoRepeatedName(text)
  return value
}

function describeFault(text: string): string {
  const { at, line, says } = faultOf(text)!
  const before = text.slice(0, at).trimEnd()
  const isStrayComma = before.endsWith(',') && /[\]}]/.test(text.charAt(at))
  return isStrayComma
    ? `${before.split('\n').length}, which has an extra comma`
    : `${line}: ${says}`
}

/** `JSON.parse` keeps only the last value of a name, which may drop a condition. The same value twice loses nothing. */
function assertNoRepeatedName(json: string): void {
  /** For each open object, where the value of each name starts. */
  const objects: Map<string, number>[] = []
  const valueAt = (start: number) => json.slice(start, valueEnd(json, start))
  let line = 1
  for (const { 0: token, 1: quoted, 2: colon, index } of json.matchAll(TOKEN)) {
    if (token === '\n') line++
    else if (token === '{') objects.push(new Map())
    else if (token === '}') objects.pop()
    else if (colon) {
      const name = JSON.parse(quoted!) as string
      const names = objects.at(-1)!
      const start = valueStart(json, index + token.length)
      const earlier = names.get(name)
      if (earlier !== undefined && !isSameInOrder(valueAt(earlier), valueAt(start)))
        throw new Error(`line ${line} repeats the name '${excerpt(name)}'; give each name once`)
      names.set(name, start)
    }
  }
}
