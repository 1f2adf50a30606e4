import { excerpt } from '../../core/errors/excerpt.ts'
import type { Diagnosis } from '../../core/fleet/findings.ts'
import { isSameInOrder, valueEnd, valueStart } from '../../core/json.ts'

const MAX_WARNINGS = 20

/** Matches a string with the colon that makes it a name, a brace, or the end of a line. */
const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*")(?=\s*(:)?)|[{}\n]/g

/**
 * Lists a warning for each name that an object has twice, since `JSON.parse` silently keeps the last. A repeat of
 * the same value loses nothing, and gets none.
 * @param json a valid JSON text
 * @param file what to call it, such as `the token file`
 */
export function repeatedNames(json: string, file: string): string[] {
  const [warnings, objects] = [[] as string[], [] as Map<string, number>[]]
  const valueAt = (start: number) => json.slice(start, valueEnd(json, start))
  let line = 1
  for (const { 0: token, 1: quoted, 2: colon, index } of json.matchAll(TOKEN)) {
    if (token === '\n') line++
    else if (token === '{') objects.push(new Map())
    else if (token === '}') objects.pop()
    else if (colon) {
      const [name, names] = [JSON.parse(quoted!) as string, objects.at(-1)!]
      const [start, earlier] = [valueStart(json, index + token.length), names.get(name)]
      const isChecked = earlier !== undefined && warnings.length < MAX_WARNINGS
      if (isChecked && !isSameInOrder(valueAt(earlier), valueAt(start)))
        warnings.push(
          `line ${line} of ${file} repeats the name '${excerpt(name)}', and only its last value counts`,
        )
      names.set(name, start)
    }
  }
  return warnings
}

export function diagnoseRepeatedNames(node: string, warnings: readonly string[] = []): Diagnosis {
  if (warnings.length === 0) return {}
  const says = `ignores a setting: ${warnings[0]}.`
  const advice =
    'Give each name once; the log lists all. A dropped condition may allow more than you meant. A changed config file needs a restart.'
  return { findings: [{ kind: 'repeated-name', urgency: 'now', node, says, advice }] }
}
