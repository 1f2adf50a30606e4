import { isGlob } from '../path.ts'
import type { Mistake } from '../strictness.ts'
import { isInvalidDate, isObject } from '../value.ts'

// The mistakes that JSON would hide from a node, so that the caller's process has to find them. Every browser loads this.

/** Finds an invalid `Date` in a merge patch. */
export function dateMistake(patch: unknown): Mistake | undefined {
  const values = new Set([patch])
  for (const value of values) {
    if (!isObject(value)) continue
    if (isInvalidDate(value))
      return { message: 'an invalid Date in a patch removes its field; pass a valid one, or null' }
    if (!('toJSON' in value))
      for (const inner of Object.values(value)) if (isObject(inner)) values.add(inner)
  }
  return undefined
}

/**
 * Finds options of a delete that are meant to narrow it, but don't.
 * @param array the call's third argument. From `map` or `forEach`, it shows that `options` is an index, and no id.
 */
export function deleteMistake(
  pattern: unknown,
  options: unknown = {},
  array?: unknown,
): Mistake | undefined {
  const isBulk = isGlob(String(pattern))
  const type = Object.prototype.toString.call(options)
  if (type !== '[object Object]') {
    const isIndex = Array.isArray(array) && array[options as number] === pattern
    return {
      message:
        "a delete ignores options that are not an object; put an id in the path, or use 'where'",
      isCertain: isBulk && !isIndex && / (Number|BigInt|Array|Set|Map|Promise)]/.test(type),
    }
  }
  return isBulk && isObject(options) && 'where' in options && options['where'] === undefined
    ? {
        message:
          "a delete whose 'where' is undefined removes all entries; leave it out to delete all",
      }
    : undefined
}

export function listMistake(pattern: string): Mistake | undefined {
  return isGlob(pattern)
    ? undefined
    : { message: "a list without a * omits the entries below its path; add '/*', or use get" }
}

/** @param listeners the arguments of a watch from its listener on */
export function watchMistake(listeners: readonly unknown[]): Mistake | undefined {
  return listeners.some(isObject)
    ? { message: 'a watch ignores options after its listener; pass them before it' }
    : undefined
}

/** Finds a value in the place of options that has no fields, and so counts as no options. */
export function optionsMistake(options: unknown, name = 'options'): Mistake | undefined {
  const [, type] = /(Promise|Map|Function)]/.exec(Object.prototype.toString.call(options)) ?? []
  if (!type) return undefined
  return {
    message: `a ${type} as ${name} is ignored; ${type === 'Promise' ? 'await it' : 'pass a plain object'}`,
  }
}

/** Finds a token with which no WebSocket opens. That would look like a node that does not answer. */
export function tokenMistake(token: unknown): Mistake | undefined {
  return typeof (token ??= '') !== 'string' || /\s/.test(token)
    ? {
        message:
          "the token can't be sent; pass just its text, awaited, without 'Bearer' or a newline",
      }
    : undefined
}

/** Finds arguments of `sync.dismiss` or `sync.retry` that don't select what they name. */
export function selectionMistake(pattern: unknown, only: string | undefined): Mistake | undefined {
  const list = /^(refused|overruled|conflicts|files)$/
  return typeof pattern !== 'string' || (only ? !list.test(only) : list.test(pattern))
    ? {
        message:
          "dismiss and retry take a path or glob first, as in dismiss('**', 'conflicts'); the lists are refused, overruled, conflicts and files",
      }
    : undefined
}
