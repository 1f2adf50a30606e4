import { isGlob } from '../path.ts'
import { isObject } from '../value.ts'

// The mistakes that JSON would hide from a node, so that the caller's process has to find them. Every browser loads this.

/** Finds options of a write, or fields of a write in a batch, that are meant to narrow it, but don't. */
export function conditionMistake(options: unknown = {}): string | undefined {
  if (!isObject(options)) return `options must be an object; put an id in the path, or use 'where'`
  const isUndefined = (name: string) => name in options && options[name] === undefined
  if (isUndefined('where'))
    return "'where' is undefined, so the write would have no condition; leave it out to delete all"
  if (isUndefined('ifMatch') && options['ifNoneMatch'] === undefined)
    return "'ifMatch' is undefined, so the write would have no condition; leave it out to write over any version"
  return optionsMistake(options)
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

/** Finds a value in the place of options that has no such fields, and so would count as no options. */
export function optionsMistake(options: unknown, name = 'options'): string | undefined {
  const type = Object.prototype.toString.call(options).slice(8, -1)
  if (/^(Object|Module|Undefined|Null)$/.test(type)) return undefined
  return `${name} can't be of the type ${type}; ${type === 'Promise' ? 'await it' : 'pass a plain object'}`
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
    ? "without one exact path, dismiss needs the name of a list, as in dismiss('**', 'conflicts'); the lists are refused, overruled, conflicts, results and files"
    : undefined
}

/** Finds arguments of `sync.dismiss` or `sync.retry` that don't select what they name. */
export function selectionMistake(pattern: unknown, only: string | undefined): string | undefined {
  const list = /^(refused|overruled|conflicts|results|files)$/
  return typeof pattern !== 'string' || (only ? !list.test(only) : list.test(pattern))
    ? "dismiss and retry take a path or glob first, as in dismiss('**', 'conflicts'); the lists are refused, overruled, conflicts and files"
    : undefined
}
