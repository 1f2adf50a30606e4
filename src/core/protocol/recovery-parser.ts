import {
  type CopyReport,
  MAX_OFFERED_COPIES,
  MAX_POSITIONS,
  type NodePosition,
  STARTS_KEPT,
} from './recovery.ts'
import { skerryError } from '../errors.ts'
import { jsonKind, parseInt64, splitElements, splitFields } from '../json.ts'
import { START_ID_DIGITS } from '../merge/merge.ts'
import { isGlob, pathFault } from '../path.ts'
import { CLIENT_ID } from './requests.ts'

// Parses the data of the request `recover`, which is valid JSON or empty. `README.md` describes it.

const MAX_REPORT_CHARACTERS = 8192

/** Matches {@link NodePosition.run}: an epoch, a run, and the id, sequence number and time of each start. */
const RUN = new RegExp(
  `^\\w{1,64} [0-9a-f]{32}( [0-9a-f]{${START_ID_DIGITS}}(\\.[0-9a-z]{1,11}){2}){1,${STARTS_KEPT}}$`,
)

const SHORT_RUN = /^\w{1,64} [0-9a-f]{32}$/

/** Stands for a sequence number that a device has not sent, as those of 0.6.0 don't. No later start includes it. */
export const UNKNOWN_SEQ = Number.MAX_SAFE_INTEGER

/** A device's version of an entry. */
export interface Copy {
  readonly path: string
  readonly created: bigint
  readonly stamp: bigint
  /** JSON text, or null for a delete. Undefined if the device has sent only the timestamps. */
  readonly data: string | null | undefined
  /** True if the device did not keep the entry up to date. */
  readonly isCached: boolean
  /** True if the node may never have had exactly this data. */
  readonly isUnverified: boolean
  /** True if the data includes a write of the device that it has not read back. */
  readonly isRaw: boolean
  /** The lost position at which the device had this version. */
  readonly position: NodePosition
  /** The first timestamp of the last set or delete that the device has made from this version. */
  readonly editedUntil: bigint | undefined
  /** True if its user could read it when it was set aside. */
  readonly wasReadable: boolean
  /** A JSON array with the hashes of its files that the device lacks. */
  readonly lacks: string
}

export function subscriptionIn(data: string): { device: string; positions: NodePosition[] } {
  const { device, positions } = objectIn(data)
  const isPosition = (given: unknown): given is NodePosition => {
    const { run, seq, decided = '' } = (given ?? {}) as Record<string, unknown>
    return isRun(run) && isCount(seq) && typeof decided === 'string'
  }
  if (isDevice(device) && isListOf(positions, isPosition)) return { device, positions }
  return invalid(`a device and up to ${MAX_POSITIONS} positions`)
}

/** Parses the field `sentAt` of a delivered call. */
export function sentPositionsIn(json: string): NodePosition[] {
  const isPosition = (given: unknown): given is NodePosition => {
    const { run, seq } = (given ?? {}) as Record<string, unknown>
    return typeof run === 'string' && SHORT_RUN.test(run) && isCount(seq)
  }
  const { sentAt } = objectIn(`{"sentAt":${json}}`)
  if (isListOf(sentAt, isPosition)) return sentAt
  throw skerryError('LIVE_MESSAGE_INVALID', `'sentAt' lists up to ${MAX_POSITIONS} positions`)
}

export function reportIn(data: string): CopyReport {
  const { device, count, unsaved, runs, erased } = objectIn(data)
  if (isDevice(device) && isCount(count) && isCount(unsaved) && isListOf(runs, isRun))
    return { device, count, unsaved, runs, erased: erased === true }
  return invalid(`a device, two counts and up to ${MAX_POSITIONS} runs`)
}

export function offerIn(data: string): { run: string; copies: Copy[]; isBrief: boolean } {
  const fields = fieldsIn(data)
  const [run, list = 'null'] = [textIn(fields.get('run')), fields.get('copies')]
  const texts = jsonKind(list) === 'array' ? splitElements(list) : undefined
  if (isRun(run) && texts && texts.length <= MAX_OFFERED_COPIES)
    return {
      run,
      copies: texts.map((text) => copyIn(text, run)),
      isBrief: fields.get('brief') === 'true',
    }
  return invalid(`a run and up to ${MAX_OFFERED_COPIES} copies`)
}

function copyIn(json: string, run: string): Copy {
  const fields = fieldsIn(json)
  const path = textIn(fields.get('path'))
  const created = parseInt64(fields.get('created') ?? '')
  const stamp = parseInt64(fields.get('stamp') ?? '')
  if (pathFault(path) !== undefined || isGlob(path) || created < 0n || stamp < (created || 1n))
    invalid('copies with a path, and a positive timestamp that is not below that of their creation')
  const [seq, edited] = [Number(fields.get('seq')), fields.get('editedUntil')]
  return {
    ...{ path, created, stamp },
    position: { run, seq: isCount(seq) ? seq : UNKNOWN_SEQ },
    editedUntil: edited === undefined ? undefined : parseInt64(edited),
    isRaw: fields.get('raw') === 'true',
    data: fields.get('deleted') === 'true' ? null : fields.get('data'),
    isCached: fields.get('cached') === 'true',
    isUnverified: fields.get('unverified') === 'true',
    wasReadable: fields.get('wasReadable') === 'true',
    lacks: fields.get('lacks') ?? '[]',
  }
}

function fieldsIn(json: string): Map<string, string> {
  return splitFields(json[0] === '{' ? json : '{}')
}

function textIn(json = ''): string {
  return json[0] === '"' ? (JSON.parse(json) as string) : ''
}

function objectIn(json: string): Record<string, unknown> {
  const isValid = json[0] === '{' && json.length <= MAX_REPORT_CHARACTERS
  return isValid ? (JSON.parse(json) as Record<string, unknown>) : {}
}

function isListOf<T>(given: unknown, is: (item: unknown) => item is T): given is T[] {
  return Array.isArray(given) && given.length <= MAX_POSITIONS && given.every(is)
}

const isRun = (given: unknown): given is string => typeof given === 'string' && RUN.test(given)
const isDevice = (given: unknown): given is string =>
  typeof given === 'string' && CLIENT_ID.test(given)
const isCount = (given: unknown): given is number =>
  Number.isSafeInteger(given) && Number(given) >= 0

export function invalid(expected: string): never {
  throw skerryError('LIVE_MESSAGE_INVALID', `recover takes ${expected}`)
}
