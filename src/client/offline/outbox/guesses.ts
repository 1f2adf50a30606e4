import { unmarked } from '../../../core/action.ts'
import { isGlob, matches } from '../../../core/path.ts'
import { isRecord } from '../../../core/value.ts'
import type { Refusal } from '../../error.ts'
import type { PendingWrite, RefusedWrite } from '../../writes.ts'
import { byTimestamp, partsOf } from '../parts.ts'

// The call of an action is a batch: the call, and then the device's guess of what the action writes. A write that builds
// on a guess waits for the call's answer, and shares its error. Otherwise the undo of a refused confirmation would undo
// that of a colleague.

/** The `reason` of an error that a write shares with a call. */
const SHARED = 'built-on-action'

export function isCall({ path }: PendingWrite): boolean {
  return unmarked(path) !== undefined
}

/** True if an action has refused the call for good, or the call that this write builds on. */
export function isFinal({ error }: RefusedWrite): boolean {
  return error.code === 'SKERRY_ACTION_REFUSED'
}

/** True if the write is a call whose guess no longer counts: the device does not show it, and no new write builds on it. */
export function isGuessDropped(refused: RefusedWrite): boolean {
  return isFinal(refused) || (refused.write.hasFailed === true && isCall(refused.write))
}

/** True if the write is sent again only together with the call that it builds on, or if the app names it. */
export function isShared({ error }: RefusedWrite): boolean {
  return error.reason === SHARED
}

/** The guesses of calls, by the entries that they touch. Each has a value of the caller's choice. */
export class Guesses<T> {
  readonly #byPath = new Map<string, [PendingWrite, T][]>()

  /** Ignores a write that is no call. */
  add(write: PendingWrite, value: T): void {
    for (const part of isCall(write) ? partsOf(write).slice(1) : []) {
      // An addition changes no value that another write could rely on.
      if (part.kind === 'add') continue
      const known = this.#byPath.get(part.path) ?? []
      this.#byPath.set(part.path, known)
      known.push([part, value])
    }
  }

  /** Finds a guess that has set or deleted an entry which the write touches, or has patched one of its fields. */
  baseOf(write: PendingWrite): T | undefined {
    for (const part of this.#byPath.size > 0 ? partsOf(write) : []) {
      const paths = isGlob(part.path)
        ? [...this.#byPath.keys()].filter((path) => matches(part.path, path))
        : [part.path]
      const isWhole = part.kind === 'set' || part.kind === 'delete'
      for (const [guess, value] of paths.flatMap((path) => this.#byPath.get(path) ?? []))
        if (isWhole || guess.kind !== 'patch' || overlap(guess.data, part.data)) return value
    }
    return undefined
  }
}

function overlap(a: unknown, b: unknown): boolean {
  if (!isRecord(a) || !isRecord(b)) return true
  return Object.keys(a).some((name) => Object.hasOwn(b, name) && overlap(a[name], b[name]))
}

/** Lists the writes that build on these refused calls, also by way of other calls, each with the error to share. */
export function dependentsOf(
  refused: readonly RefusedWrite[],
  writes: readonly PendingWrite[],
): RefusedWrite[] {
  const errors = new Map(
    refused.filter(({ write }) => isCall(write)).map(({ write, error }) => [write, error]),
  )
  const guesses = new Guesses<Refusal>()
  const dependents: RefusedWrite[] = []
  for (const write of errors.size > 0 ? [...errors.keys(), ...writes].sort(byTimestamp) : []) {
    const error = errors.get(write) ?? guesses.baseOf(write)
    if (error === undefined) continue
    guesses.add(write, error)
    if (!errors.has(write)) dependents.push({ write, error: { ...error, reason: SHARED } })
  }
  return dependents
}

/** Returns a call as the app has made it, without its mark and its guess. Other writes stay as they are. */
export function asCalled(write: PendingWrite): PendingWrite {
  const path = unmarked(write.path)
  return path === undefined ? write : { ...write, kind: 'set', path, data: partsOf(write)[0]!.data }
}
