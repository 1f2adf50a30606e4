// What a lone node and its devices exchange about the entries that the node has lost. A client sends `recover` only if
// the greeting has `recovers`.

/** How far a lone node's data had come when a device heard from it. */
export interface NodePosition {
  /** Names the node's current start and the earlier ones. Only nodes read it. */
  readonly run: string
  readonly seq: number
  /** The node's last decisions up to here, with its signature. Only nodes read it. */
  readonly decided?: string | undefined
}

/** The timestamp of an offered copy whose data is the seal of a call, as a JSON string. */
export const SEAL_STAMP = '1'

/** The most starts that a run names. A node remembers as many. */
export const STARTS_KEPT = 10

/** The most positions in one request, and the most runs in one report. */
export const MAX_POSITIONS = 8

export const MAX_OFFERED_COPIES = 500

/** The most hashes in the answer to a report. */
export const MAX_AWAITED_FILES = 5000

/**
 * A node's answer to an offered copy.
 *
 * - `keep`: the node may lack it.
 * - `unreadable`: the user may not read it, so the node does not tell. The device keeps it.
 * - `release`: the node has not lost it.
 * - `reread`: it is not needed either, but the node's entry may differ, or lack its files.
 */
export type CopyAnswer = 'keep' | 'unreadable' | 'release' | 'reread'

export interface CopyReport {
  /** A secret id of the user's storage. */
  readonly device: string
  readonly count: number
  /** The number of copies for which the device has no room. */
  readonly unsaved: number
  readonly runs: readonly string[]
  /** True if the device is about to erase these copies. */
  readonly erased?: boolean
}

/** A device's version of an entry that the node may have lost. Timestamps are decimal digits. */
export interface OfferedCopy {
  readonly path: string
  readonly created: string
  readonly stamp: string
  /** The `seq` of the lost position at which the device had this version. */
  readonly seq: number | undefined
  /** True if the data includes a write of the device that it has not read back. */
  readonly raw: boolean | undefined
  /** The first timestamp of the last pending set or delete that was made from this version. */
  readonly editedUntil: string | undefined
  /** True if the user could read it when it was set aside. The node releases it once the user may not. */
  readonly wasReadable: boolean | undefined
}

/** What a copy holds, beside its timestamps. */
export type CopyContent =
  /** `unverified` if the device has only inferred the delete. */
  | { readonly deleted: true; readonly unverified: boolean }
  | {
      /** JSON text. */
      readonly data: string
      /** True if no kept list has the entry, so that the device did not keep it up to date. */
      readonly cached: boolean
      /** True if the device has computed or rounded the data. */
      readonly unverified: boolean
      /** The hashes of the entry's files that the device lacks. */
      readonly lacks: readonly string[]
    }

/** @param content undefined to offer only the timestamps */
export function copyJson(copy: OfferedCopy, content?: CopyContent): string {
  const { path, created, stamp, seq, raw, editedUntil, wasReadable } = copy
  const optional = Object.entries({ seq, raw, editedUntil, wasReadable })
    .map(([name, value = false]) => (value === false ? '' : `,"${name}":${value}`))
    .join('')
  const head = `"path":${JSON.stringify(path)},"created":${created},"stamp":${stamp}${optional}`
  if (content === undefined) return `{${head}}`
  if ('deleted' in content) return `{${head},"deleted":true,"unverified":${content.unverified}}`
  const { cached, unverified, lacks, data } = content
  return `{${head},"cached":${cached},"unverified":${unverified},"lacks":${JSON.stringify(lacks)},"data":${data}}`
}

/**
 * Asks for each saved position whether the node has had it, and subscribes to the two notices below. A device sends it before
 * it syncs or delivers, if the greeting has a `position` or the device has copies. It replaces an earlier one.
 * @param device a secret id of the user's storage
 */
export function positionRequest(device: string, positions: readonly NodePosition[]): string {
  return recoverRequest('position', JSON.stringify({ device, positions }))
}

/**
 * Offers copies of one run. The result has a {@link CopyAnswer} for each. A device may offer at any time.
 * @param copies each made by {@link copyJson}
 * @param ticket that of the node's notice. The node writes only copies with the ticket of a running recovery.
 */
export function offerRequest(
  run: string,
  isBrief: boolean,
  copies: readonly string[],
  ticket?: string,
): string {
  const data = `{"run":${JSON.stringify(run)},"brief":${isBrief},"copies":[${copies.join()}]}`
  return recoverRequest('offer', data, ticket)
}

/**
 * Says how many copies the device still keeps. It ends each round of offers, and precedes an erase. The result lists the
 * hashes of the files that the node awaits from the user.
 */
export function reportRequest(report: CopyReport, ticket?: string): string {
  return recoverRequest('report', JSON.stringify(report), ticket)
}

function recoverRequest(step: string, data: string, ticket = ''): string {
  return `"op":"recover","path":"${step}","version":${JSON.stringify(ticket)},"data":${data}`
}

/**
 * Tells a device of the node's new position, ahead of any message that may show data of that position.
 * @param sent the device's last position. The notice leaves out what has not changed since.
 */
export function positionNotice({ run, seq, decided }: NodePosition, sent: NodePosition): string {
  return JSON.stringify({
    run: run === sent.run ? undefined : run,
    seq,
    decided: decided === sent.decided ? undefined : decided,
  })
}

/**
 * Asks a device to offer all its copies, and then to report.
 * @param ticket empty unless an operator has started a recovery
 */
export function offerNotice(ticket: string): string {
  return `{"offer":"${ticket}"}`
}
