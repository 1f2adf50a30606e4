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

/** Matches a segment that a template makes of an id that is missing, not awaited, or a whole object. */
const NO_ID = /(?:^|\/)(undefined|null|NaN|\[object \w+\])(?:\/|$)/

/** Finds a path to create that lacks an id. All users with that mistake would share, and overwrite, one entry. */
export function idMistake(path: string): string | undefined {
  const segment = NO_ID.exec(path)?.[1]
  return (
    segment &&
    `the path has '${segment}' in the place of an id; pass the id, or prefix ids that may be this text`
  )
}

/** Matches the names that a delete may have without a value. */
const OPTIONAL = /^(data|form|if(None)?Match|commit(TimeoutMs)?|idempotencyKey|from)$/

/**
 * Finds what is meant to narrow a delete by glob, and would never reach the node to be refused there.
 * @param given the options of the delete, or its write in a batch
 */
export function deleteMistake(pattern: unknown, given: object): string | undefined {
  const [name] =
    Object.entries(given).find(([name, value]) =>
      value === undefined ? !OPTIONAL.test(name) : name === 'data',
    ) ?? []
  return name && typeof pattern === 'string' && isGlob(pattern)
    ? `a delete ignores '${name}', and would delete all; put an id in the path, or use 'where'`
    : undefined
}

/** Finds the mistake of a client's write, as it stands in a batch. */
export function writeMistake(write: { op: string; path: unknown }): string | undefined {
  const { op, path } = write
  if (typeof path !== 'string') return undefined
  if (op === 'delete') return deleteMistake(path, write)
  return op === 'set' || op === 'push' ? idMistake(path) : undefined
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
