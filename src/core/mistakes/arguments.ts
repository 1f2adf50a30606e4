import { isGlob } from '../path.ts'
import { isInvalidDate, isObject } from '../value.ts'

// The mistakes that JSON would hide from a node, so that the caller's process has to find them. Every browser loads this.

/** Finds an invalid `Date` in a merge patch. */
export function dateMistake(patch: unknown): string | undefined {
  const values = new Set([patch])
  for (const value of values) {
    if (!isObject(value)) continue
    if (isInvalidDate(value))
      return 'an invalid Date in a patch removes its field; pass a valid one, or null'
    if (!('toJSON' in value))
      for (const inner of Object.values(value)) if (isObject(inner)) values.add(inner)
  }
  return undefined
}

/** Finds options of a delete that are meant to narrow it, but don't. */
export function deleteMistake(pattern: unknown, options: unknown = {}): string | undefined {
  if (Object.prototype.toString.call(options) !== '[object Object]')
    return "the options of a delete must be an object; put an id in the path, or use 'where'"
  return isGlob(String(pattern)) &&
    isObject(options) &&
    'where' in options &&
    options['where'] === undefined
    ? "a delete whose 'where' is undefined would remove all entries; leave it out to delete all"
    : undefined
}

export function listMistake(pattern: string): string | undefined {
  return isGlob(pattern)
    ? undefined
    : "a list without a * omits the entries below its path; add '/*', or use get"
}

/** @param listeners the arguments of a watch from its listener on */
export function watchMistake(listeners: readonly unknown[]): string | undefined {
  return listeners.some(isObject)
    ? 'a watch ignores options after its listener; pass them before it'
    : undefined
}

/** Finds a value in the place of options that has no fields, and so counts as no options. */
export function optionsMistake(options: unknown, name = 'options'): string | undefined {
  const [, type] = /(Promise|Map|Function)]/.exec(Object.prototype.toString.call(options)) ?? []
  if (!type) return undefined
  return `a ${type} as ${name} is ignored; ${type === 'Promise' ? 'await it' : 'pass a plain object'}`
}

/** Finds a token with which no WebSocket opens. That would look like a node that does not answer. */
export function tokenMistake(token: unknown): string | undefined {
  return typeof (token ??= '') !== 'string' || /\s/.test(token)
    ? "the token can't be sent; pass just its text, awaited, without 'Bearer' or a newline"
    : undefined
}

/** Finds a `sync.dismiss` that would discard last copies without naming them. */
export function dismissalMistake(pattern: string, only: string | undefined): string | undefined {
  return !only && isGlob(pattern)
    ? "without one exact path, dismiss needs the name of a list, as in dismiss('**', 'conflicts'); the lists are refused, overruled, conflicts and files"
    : undefined
}

/** Finds arguments of `sync.dismiss` or `sync.retry` that don't select what they name. */
export function selectionMistake(pattern: unknown, only: string | undefined): string | undefined {
  const list = /^(refused|overruled|conflicts|files)$/
  return typeof pattern !== 'string' || (only ? !list.test(only) : list.test(pattern))
    ? "dismiss and retry take a path or glob first, as in dismiss('**', 'conflicts'); the lists are refused, overruled, conflicts and files"
    : undefined
}
