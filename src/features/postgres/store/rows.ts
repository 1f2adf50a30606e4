import { createHash } from 'node:crypto'
import { pack, readText, readTuple, unpack } from '../../../core/codec.ts'
import type { EngineOp } from '../../../store/engine.ts'
import { visible } from '../../../store/stored-version.ts'
import { versionKey, packStored, RANGE_DELETE_KEY } from '../../../store/layout.ts'
import { unpackRangeDelete } from '../../../store/range-delete.ts'
import { isVersionStep, type StoreStep } from '../../../store/store-engine.ts'

/** The longest key that is stored as it is. An index of PostgreSQL takes about 2,700 bytes. */
const KEY_LENGTH = 1000

/** Matches a surrogate pair, then the escapes that `jsonb` refuses, then any other escape. */
const ESCAPE = /\\ud[89ab]..\\ud[c-f]..|(\\u0000|\\ud[89a-f]..)|\\./gi

/** A row of `skerry.records` to write or remove. */
export interface Row {
  readonly key: string
  readonly item: Uint8Array
  readonly isRemoved: boolean
  /** The values of the columns that serve the view. */
  readonly columns: Readonly<Record<string, string | number>>
}

/** Encodes steps as rows. The last step of each key counts. */
export function rowsOf(steps: readonly StoreStep[]): Row[] {
  return [...new Map(steps.map(rowOf).map((row) => [row.key, row])).values()]
}

export function opOf(item: Uint8Array): EngineOp {
  const [name, value] = readTuple(unpack(item), 'item')
  const key = readText(name, 'key')
  return value === null ? { key } : { key, value: value as Uint8Array }
}

function rowOf(step: StoreStep): Row {
  const key = isVersionStep(step) ? versionKey(step.path) : step.key
  const value = isVersionStep(step) ? step.held && packStored(step.held) : step.value
  const item = pack([key, value ?? null])
  return { key: shortened(key), item, isRemoved: !value, columns: forView(step) }
}

function shortened(key: string): string {
  if (key.length <= KEY_LENGTH) return key
  return key.slice(0, KEY_LENGTH) + createHash('sha256').update(key).digest('hex')
}

function forView(step: StoreStep): Row['columns'] {
  if (isVersionStep(step)) {
    const entry = visible(step.held)
    if (entry === undefined) return {}
    const { path, created, updated } = entry
    const [origin, data] = [asText(entry.origin), asJsonb(entry.data!)]
    return { seq: step.held!.seq, path, created: `${created}`, updated: `${updated}`, origin, data }
  }
  if (step.value === undefined || !RANGE_DELETE_KEY.test(step.key)) return {}
  const { pattern, seq, client } = unpackRangeDelete(step.value)
  // The view can't tell which entries an offline client's delete spares, so it shows each until its tombstone comes.
  return client === undefined ? { seq, pattern: expressionOf(pattern) } : {}
}

function asText(text: string): string {
  return text.replace(/[\0\p{Cs}]/gu, '\ufffd')
}

/** Replaces the characters that `jsonb` can't hold, so that reports see the rest of the entry. */
function asJsonb(json: string): string {
  if (!json.includes('\\u')) return asText(json)
  return asText(json.replace(ESCAPE, (escape, refused) => (refused ? '\ufffd' : escape)))
}

function expressionOf(glob: string): string {
  const wildcards: Record<string, string> = { '**': '.+', '*': '[^/]*' }
  return `^${glob.replace(/\*\*?|[\\^$.|?+()[\]{}]/g, (sign) => wildcards[sign] ?? `\\${sign}`)}$`
}
