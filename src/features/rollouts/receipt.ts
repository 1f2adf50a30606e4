import { type Entry, type Hash, timestampOf } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { jsonMembers } from '../../core/json.ts'
import { scanData } from '../../core/json-scan.ts'
import { fieldJson } from '../../core/query/fields.ts'
import {
  MAX_ERROR_CHARACTERS,
  MAX_VERSION_CHARACTERS,
  oneLine,
  type Receipt,
  type SettingVersion,
} from './receipt-codec.ts'
import type { Applied } from '../../core/rollout.ts'
import type { RolloutState } from './rollout.ts'

/** Caches each setting's version id. Computing it hashes the data, and one request needs it often. */
const ids = new WeakMap<Entry, string>()

/** Caches the field `version` of each setting, since finding it may scan all the data. */
const labels = new WeakMap<Entry, string>()

/**
 * Returns the id of a setting's version. It covers the data, since a merge of fields may leave the timestamp as it is.
 */
export function versionIdOf(entry: Entry, hash: Hash): string {
  if (ids.has(entry)) return ids.get(entry)!
  ids.set(entry, hash(`${timestampOf(entry)} ${entry.data}`).slice(0, 16))
  return ids.get(entry)!
}

/**
 * Finds the id and name of a setting's version.
 * @param named the version in a program's report. Any but the current one gets an empty id, which is never up to date.
 */
export function versionOf(entry: Entry, hash: Hash, named?: Applied['version']): SettingVersion {
  const timestamp = String(timestampOf(entry))
  const label = labels.getOrInsertComputed(entry, () => labelOf(entry) ?? timestamp)
  const name = oneLine(label, MAX_VERSION_CHARACTERS)
  if (named !== undefined && ![name, timestamp, label].includes(String(named))) {
    return { id: '', name: oneLine(String(named), MAX_VERSION_CHARACTERS) }
  }
  return { id: versionIdOf(entry, hash), name }
}

function labelOf({ data }: Entry): string | undefined {
  const field = fieldJson(data ?? '', ['version'])
  if (field === undefined || !/^["\d]/.test(field)) return undefined
  return String(JSON.parse(field))
}

/**
 * Validates a program's report that it has applied or refused a setting. Unknown fields are rejected, so that a
 * misspelt `error` field does not pass for a success.
 * @throws SKERRY_REQUEST_INVALID
 */
export function assertApplied(given: unknown): asserts given is Applied {
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given)
  const { version = '', error = '', inUse = false, ...others } = (given ?? {}) as Applied
  const isTyped =
    ['string', 'number', 'bigint'].includes(typeof version) &&
    typeof error === 'string' &&
    typeof inUse === 'boolean'
  if (isObject && isTyped && Object.keys(others).length === 0) return
  throw skerryError(
    'REQUEST_INVALID',
    "a report takes 'version' (text or number), 'error' (text) and 'inUse' (true or false)",
  )
}

/**
 * Records a node's report that it has applied or refused a version of a setting. Repeating a report does not change the
 * recorded time. Refusing a new version does not erase the previously applied version.
 */
export function amended(
  { path, applied }: Receipt,
  version: SettingVersion,
  report: Applied,
  nowMs: number,
): Receipt {
  const isSame = applied?.id === version.id && applied.name === version.name
  if (report.error !== undefined) {
    const refused = { id: version.id, error: oneLine(report.error, MAX_ERROR_CHARACTERS) }
    return { path, applied: isSame ? undefined : applied, refused }
  }
  const inUse = report.inUse ?? (isSame && applied.inUse)
  return { path, applied: { ...version, sinceMs: isSame ? applied.sinceMs : nowMs, inUse } }
}

/**
 * Reads from a node's report, `receipt`, whether it has refused, applied or is using a version of a setting. Returns
 * undefined if the report is about another version.
 */
export function stateOf(receipt: Receipt | undefined, id: string): RolloutState | undefined {
  if (receipt?.refused?.id === id) return 'refused'
  if (receipt?.applied?.id !== id) return undefined
  return receipt.applied.inUse ? 'in use' : 'applied'
}

/**
 * Parses a program's report that it has applied a setting. Keeps a very large numeric `version` as text, so that no
 * digit is lost.
 * @throws SKERRY_REQUEST_INVALID
 */
export function readApplied(json: string): Applied {
  scanData(json)
  const report: unknown = JSON.parse(json)
  assertApplied(report)
  const isInexact = typeof report.version === 'number' && report.version > Number.MAX_SAFE_INTEGER
  return isInexact ? { ...report, version: jsonMembers(json).get('version') } : report
}
