import { excerpt } from '../errors/excerpt.ts'
import { fieldsIn, jsonKind } from '../json.ts'
import { namesOf } from '../query/field-name.ts'
import { fieldJson, keysAt } from '../query/fields.ts'
import type { Fields } from '../query/key.ts'
import type { Clause } from '../query/query.ts'
import type { Mistake } from '../strictness.ts'

/** Shorter names are often one edit apart by chance, as `done` and `gone` are. */
const MIN_LETTERS = 5

/** True if the names differ only by case, or by one inserted, missing or wrong character. */
export function isTypoOf(typed: string, name: string): boolean {
  return typed.length > 1 && isOneOff(typed.toLowerCase(), name.toLowerCase())
}

function isOneOff(typed: string, name: string): boolean {
  const [restA, restB] = fromFirstDifference(typed, name)
  return [restA, restA.slice(1)].some((left) => left === restB || left === restB.slice(1))
}

function isTransposed(typed: string, name: string): boolean {
  const [restA, restB] = fromFirstDifference(typed, name)
  return restA.charAt(1) + restA.charAt(0) + restA.slice(2) === restB
}

function fromFirstDifference(a: string, b: string): [string, string] {
  let start = 0
  while (start < a.length && a[start] === b[start]) start++
  return [a.slice(start), b.slice(start)]
}

/** Finds a field of an entry that is spelt nearly like that of the condition, and holds a compared value. */
export function meantField(clause: Clause, data: string, fields: Fields): string | undefined {
  const names = namesOf(clause.field)
  for (const [depth, typed] of names.entries()) {
    const outer = depth === 0 ? data : fieldJson(data, names.slice(0, depth))
    if (outer === undefined || jsonKind(outer) !== 'object') break
    for (const name of fieldsIn(outer).keys()) {
      if (name === typed || Math.min(name.length, typed.length) < MIN_LETTERS) continue
      if (!isOneOff(typed, name) && !isTransposed(typed, name)) continue
      // Numbered fields, such as `seen2026` and `seen2027`, differ on purpose.
      if (name.replace(/\d/g, '') === typed.replace(/\d/g, '')) continue
      const meant = names.map((each, at) => (at === depth ? name : each))
      const keys = keysAt(fields, meant.map((each) => JSON.stringify(each)).join('.'))
      if (keys.some((key) => clause.operands.includes(key))) return meant.join('.')
    }
  }
  return undefined
}

/**
 * Describes `ne` or `notIn` in a delete, on a field that no entry has.
 * @param meant the result of {@link meantField} for some entry
 */
export function unknownFieldMistake(field: string, meant: string | undefined): Mistake {
  const remedy =
    meant === undefined
      ? 'check its spelling, or use exists: false for entries that lack it'
      : `did you mean '${excerpt(meant)}'?`
  return {
    message: `no entry has '${excerpt(field)}', so this condition of a delete matches all entries; ${remedy}`,
    isCertain: meant !== undefined,
  }
}
