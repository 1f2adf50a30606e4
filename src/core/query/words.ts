import { skerryError } from '../errors.ts'
import { KEYS, QUOTED } from './field-name.ts'
import { OPERATORS } from './operators.ts'
import type { SearchOptions, Where } from './options.ts'
import { parseExact } from './parse.ts'

/** The response header that says whether an index or a scan answered a list or count. */
export const SOURCE_HEADER = 'skerry-source'

/** The response header with the hints of a query, as a JSON array. */
export const HINTS_HEADER = 'skerry-hints'

/** The response header that confirms a search. A node without searches would list everything. */
export const SEARCH_HEADER = 'skerry-search'

const SIGNS: Readonly<Record<string, string>> = {
  ...{ ':': 'eq', '=': 'eq', '==': 'eq', '!=': 'ne', '<>': 'ne' },
  ...{ '<': 'lt', '<=': 'lte', '>': 'gt', '>=': 'gte' },
}

/** The operators that take a list in place of one value. Digits need that, since they may be a number or a text. */
const FOR_LISTS: Readonly<Record<string, string>> = { eq: 'in', ne: 'notIn', has: 'hasAny' }

/** Operators of other query languages. They are rejected, so `a:neq:5` fails instead of matching nothing. */
const FOREIGN = 'neq|not|nin|le|ge|like|endsWith|startswith'

const WORDS = [...Object.keys(OPERATORS), FOREIGN].join('|')
const FIELD = String.raw`(?:(?<=^|\.)${QUOTED}|(?!(?<=^|\.)${QUOTED})[^:<>=!])+`
/** Anywhere else, `keys` is a value, as in `kind:keys`. */
const SUFFIX = `(?:${KEYS}(?=:has(?:Any)?:))?`
const CONDITION = new RegExp(`^(${FIELD}${SUFFIX})(?::(${WORDS}):|(!=|<>|[<>=]=?|:))(.*)$`, 's')
const LITERAL = /^(true|false|null|-?(0|[1-9]\d*)(\.\d+)?)$/
const LISTED = new RegExp(`(?<=^|,)(?:${QUOTED}|[^,])*`, 'g')
const ELEMENT = /\s*"(?:[^"\\]|\\.)*"|[^,]+/g

/** Throws SKERRY_RANGE_INVALID for an invalid query option. */
export function invalidRange(name: string, value: unknown, why: string): never {
  const isObject = typeof value === 'object' && value !== null
  throw skerryError('RANGE_INVALID', name, isObject ? 'this object or list' : value, why)
}

/**
 * Parses query conditions from a URL or the command line: `group:tea`, `stock:lt:5`, `stock<5`, or one JSON object.
 * @throws SKERRY_RANGE_INVALID
 */
export function whereOf(conditions: readonly string[]): Where {
  if (conditions.some((text) => text.startsWith('{'))) {
    return parseExact('where', conditions.join(), invalidRange) as Where
  }
  const where = new Map<string, object>()
  for (const text of conditions) {
    const [, name, word, sign, rest] = CONDITION.exec(text.trimStart()) ?? []
    if (name === undefined)
      invalidRange('where', text, 'use field:value or field:operator:value, such as stock:lt:5')
    const [operator, operand] =
      sign === ':' && rest === 'exists'
        ? [rest, true]
        : operationOf(word ?? SIGNS[sign!]!, rest!.trim())
    const others = where.get(name.trim()) ?? {}
    if (operator in others)
      invalidRange(
        'where',
        text,
        'give it once; for several values use in:a,b, notIn:a,b or hasAny:a,b',
      )
    where.set(name.trim(), { ...others, [operator]: operand })
  }
  return Object.fromEntries(where)
}

/** Splits a list of fields at the commas outside quotes. */
export function splitFields(text: string): string[] {
  return text.match(LISTED)!
}

/**
 * Parses a search from a URL or the command line; undefined if there is no text.
 * @throws SKERRY_RANGE_INVALID
 */
export function searchOf(text?: string, fields?: string, typos = false): SearchOptions | undefined {
  if (text === undefined) return undefined
  if (fields === undefined) invalidRange('search', text, 'name its fields by --search-fields')
  return { text, fields: splitFields(fields).map((field) => field.trim()), typos }
}

function operationOf(operator: string, text: string): [operator: string, operand: unknown] {
  if (operator in FOR_LISTS) return [FOR_LISTS[operator]!, readings(text)]
  if (Object.values(FOR_LISTS).includes(operator)) {
    return [operator, (text.match(ELEMENT) ?? []).flatMap((element) => readings(element.trim()))]
  }
  // A URL turns the plus of an offset into a space.
  if (operator === 'since' || operator === 'before')
    return [operator, readings(text.replace(/(:[\d.]+) (?=\d\d)/, '$1+'))[0]]
  return [
    operator,
    readings(text).at(operator === 'startsWith' || operator === 'contains' ? -1 : 0),
  ]
}

/** Lists the possible values of a query operand: `5` may be a number or a string, `"5"` is only a string. */
function readings(text: string): unknown[] {
  if (text.startsWith('"')) return [parseExact('where', text, invalidRange)]
  return LITERAL.test(text) ? [parseExact('where', text, invalidRange), text] : [text]
}
