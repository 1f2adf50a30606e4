import type { Question } from '../hash-tree.ts'
import { fieldsIn } from '../json.ts'

// The requests by which a device keeps its copy of the data up to date. Each needs the permission to read.

/**
 * Subscribes to a glob that the device keeps, in place of any subscription with the same id. A patch lists changed
 * entries and removed paths. A snapshot has no entries, and means: compare now.
 * @param target may have the option `where`
 */
export function keepRequest(target: string): string {
  return `"op":"keep","path":${JSON.stringify(target)}`
}

/**
 * Asks for branches of a glob's hash tree, while a `keep` of the same target is open. The result has a `BranchAnswer`
 * for as many questions as fill a page, or is null while the node is reading the glob.
 */
export function compareRequest(target: string, questions: readonly Question[]): string {
  return JSON.stringify({ op: 'compare', path: target, data: questions }).slice(1, -1)
}

/** A write that another node has acknowledged, with its data as JSON text. */
export type AcknowledgedWrite = readonly [kind: string, stamp: string, data: string, ...unknown[]]

/** The `version` of a `get` by which a device checks its copy. A node answers that before its first sync too. */
export const CHECK_VERSION = 'any'

/** Makes the `get` for an app's own read. The answer is that of {@link checkRequest}, but a new follower may refuse. */
export function deviceGetRequest(path: string): string {
  return `"op":"get","path":${JSON.stringify(path)},"version":"read"`
}

/**
 * Makes a `get` that also asks why an entry is missing, and which of the writes `own` it lacks. Nodes of earlier
 * releases answer it as any `get`. A node writes nothing of `own`, and ignores it unless the client may write the path.
 */
export function checkRequest(path: string, own: readonly AcknowledgedWrite[] = []): string {
  const quoted = JSON.stringify(path)
  const texts = own.map(
    ([kind, timestamp, data]) =>
      `{"kind":"${kind}","stamp":${timestamp},"path":${quoted},"data":${data}}`,
  )
  const writes = own.length === 0 ? '' : `,"data":[${texts.join()}]`
  return `"op":"get","path":${quoted},"version":"${CHECK_VERSION}"${writes}`
}

/** A node's answer to {@link checkRequest}. */
export interface CheckAnswer {
  /** The fields of the entry as JSON texts; undefined if the node has none. */
  readonly entry: ReadonlyMap<string, string> | undefined
  /** The timestamp of the path's tombstone, or 0. */
  readonly deleted: bigint
  /** The timestamp of the newest purged tombstone; undefined if the node does not report it. */
  readonly purged: bigint | undefined
  /** True if a `readList` filter applies to the entry. */
  readonly isListFiltered: boolean
  /** The positions of the writes that the entry lacks; undefined if it has all. */
  readonly lacks: readonly number[] | undefined
  /** The data that the entry will have with those writes; null if they delete it. */
  readonly withOwn: string | null
}

export function checkAnswerIn(json: string): CheckAnswer {
  const fields = fieldsIn(json === 'null' ? '{}' : json)
  const [purged, lacks] = [fields.get('purged'), fields.get('lacks')]
  return {
    entry: fields.has('path') ? fields : undefined,
    deleted: BigInt(fields.get('deleted') ?? 0),
    purged: purged === undefined ? undefined : BigInt(purged),
    isListFiltered: fields.has('listFiltered'),
    lacks: lacks === undefined ? undefined : (JSON.parse(lacks) as number[]),
    withOwn: fields.get('withOwn') ?? null,
  }
}
