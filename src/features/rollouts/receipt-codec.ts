import { type Packable, readCount, readText, readTuple } from '../../core/codec.ts'
import { skerryError } from '../../core/errors.ts'
import { pathFault } from '../../core/path.ts'

/** Maximum number of settings for which one node can report its applied or refused version. */
export const MAX_RECEIPTS = 100

export const MAX_VERSION_CHARACTERS = 64
export const MAX_ERROR_CHARACTERS = 300

/** The largest time that a JavaScript `Date` can hold. */
const MAX_TIME_MS = 8.64e15

/** A version of a setting: the `id` that nodes compare, and a `name` for display. */
export interface SettingVersion {
  readonly id: string
  readonly name: string
}

/** A node's latest report on a setting: the version that it has applied, and a version that it has refused. */
export interface Receipt {
  readonly path: string
  readonly applied?:
    (SettingVersion & { readonly sinceMs: number; readonly inUse: boolean }) | undefined
  readonly refused?: { readonly id: string; readonly error: string } | undefined
}

/** Truncates an application-supplied text and replaces control characters with spaces, for safe printing. */
export function oneLine(text: string, characters: number): string {
  return text.slice(0, characters).replaceAll(/\p{Cc}+/gu, ' ')
}

export function receiptTuples(receipts: readonly Receipt[]): Packable {
  return receipts.map(({ path, applied, refused }) => [
    path,
    applied ? [applied.id, applied.name, applied.sinceMs, applied.inUse] : null,
    refused ? [refused.id, refused.error] : null,
  ])
}

/**
 * Decodes a node's reports on which versions of settings it has applied or refused.
 * @throws SKERRY_CODEC_INVALID
 */
export function readReceipts(value: unknown): Receipt[] {
  return readTuple(value, 'receipts').slice(0, MAX_RECEIPTS).map(readReceipt)
}

function readReceipt(value: unknown): Receipt {
  const [named, applied, refused] = readTuple(value, 'receipt')
  const path = readText(named, 'path')
  const fault = pathFault(path)
  if (fault !== undefined) throw skerryError('CODEC_INVALID', `the path of a receipt: ${fault}`)
  const short = (text: unknown) => oneLine(readText(text, 'version'), MAX_VERSION_CHARACTERS)
  const [id, name, sinceMs, inUse] = readTuple(applied ?? [], 'applied version')
  const [refusedId, error] = readTuple(refused ?? [], 'refused version')
  return {
    path,
    ...(id !== undefined && {
      applied: {
        id: short(id),
        name: short(name),
        sinceMs: Math.min(readCount(sinceMs, 'time'), MAX_TIME_MS),
        inUse: inUse === true,
      },
    }),
    ...(refusedId !== undefined && {
      refused: {
        id: short(refusedId),
        error: oneLine(readText(error, 'error'), MAX_ERROR_CHARACTERS),
      },
    }),
  }
}
