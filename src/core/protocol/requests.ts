import type { CommitLevel } from '../commitment.ts'
import type { SchemaIssue } from '../issues.ts'

// The requests of a client, and the node's answers. A function that builds a request returns its fields without the
// braces and the id. They are built as text, since `JSON.stringify` can't write timestamps and long numbers.

/** The kinds of request. Those that are not built here have the file that is named beside them. */
export const OPERATIONS = [
  'ping', // ping.ts
  'watch',
  'unwatch',
  'get',
  'list',
  'set',
  'push',
  'patch',
  'delete',
  'add',
  'deliver', // delivery.ts
  'batch',
  'applied',
  'keep', // replica.ts
  'compare', // replica.ts
  'recover', // recovery.ts
  'presence', // presence.ts
] as const

/** A request that a client sends over its WebSocket. */
export interface LiveRequest {
  /** The request's id. The client chooses it, and the server repeats it in the response. */
  readonly id: number
  readonly op: (typeof OPERATIONS)[number]
  /** A path or glob. For `ping` and `recover`, it names what is meant. */
  readonly path: string
  /** The request's payload as unparsed JSON text; empty if the request has none. */
  readonly data: string
  /**
   * For a `watch`: the version that the client holds. Any version marks a `get` as a device's. For `recover`: a ticket.
   * For the `ping` that asks for the time: `steps`. An empty one counts as none.
   */
  readonly version: string | undefined
  /** For `deliver` (uploading offline writes): the id of the client that made the writes. For `presence`: its secret. */
  readonly client: string
  /** For writes: the commit level and its timeout. */
  readonly commit: { readonly commit?: CommitLevel; readonly commitTimeoutMs?: number }
  /** The names of all fields of the message, unless it is a simple one. */
  readonly names?: readonly string[]
}

/** Matches the id of an offline client: 128 secret bits, in hex. */
export const CLIENT_ID = /^[0-9a-f]{32}$/

/** The most writes of one batch. */
export const MAX_BATCH_WRITES = 1000

/** Makes a message of a request's fields. The id 0 is for a request whose answer the client does not await. */
export function requestJson(id: number, fields: string): string {
  return `{"id":${id},${fields}}`
}

/**
 * Reads the entry of a path, or lists those of a glob. It needs the permission to read, and may be repeated.
 * @param target a glob may have query options after a line feed
 */
export function readRequest(op: 'get' | 'list', target: string): string {
  return `"op":"${op}","path":${JSON.stringify(target)}`
}

/**
 * Subscribes to a path or glob, in place of any subscription with the same id. It needs the permission to read. Frames
 * follow under that id: a snapshot, and then patches.
 * @param version that of the last applied frame, by which the node may skip the snapshot
 * @param isRetry true after an error with `retry`. The node then ends no other watch to make room.
 */
export function watchRequest(target: string, version?: string, isRetry = false): string {
  const held = version === undefined ? '' : `,"version":"${version}"`
  return `"op":"watch","path":${JSON.stringify(target)}${held}${isRetry ? ',"retry":true' : ''}`
}

/** Ends the subscription, or leaves the room, that has the id of this request. It has no answer. */
export const UNWATCH_REQUEST = '"op":"unwatch"'

/**
 * Writes one path, or deletes by a glob, at the node's time. It needs the permission to write or to delete. The node
 * does not recognise a repeat, so a client must not send it again.
 * @param data JSON text; undefined for a delete
 */
export function writeRequest(
  op: 'set' | 'push' | 'patch' | 'add' | 'delete',
  path: string,
  data: string | undefined,
): string {
  const value = data === undefined ? '' : `,"data":${data}`
  return `"op":"${op}","path":${JSON.stringify(path)}${value}`
}

/**
 * Makes all of several writes or none, under the rules of {@link writeRequest}.
 * A write with a condition goes in a batch even alone, since the node refuses conditions elsewhere.
 * @param writes the body of a REST batch
 */
export function batchRequest(writes: string): string {
  return `"op":"batch","data":${writes}`
}

/** The optional fields of a write or batch. */
export interface WriteSettings {
  /** Whether one, a majority or all of the path's replicas must store it before the answer. */
  readonly commit: CommitLevel | undefined
  readonly timeoutMs: number | undefined
  /** For a batch: true to have `{"paths","deleted"}` as the result, instead of only the paths. */
  readonly tellsDeleted: true | undefined
  /** For a batch: true to have its patches checked for mistakes, although they name their `form`. */
  readonly checked: true | undefined
}

export function withSettings(request: string, settings: WriteSettings): string {
  const fields = JSON.stringify(settings).slice(1, -1)
  return fields ? `${request},${fields}` : request
}

/**
 * Reports that a program has applied or refused the setting at a path. It needs the permission to read that
 * path. A node with authentication also asks for a token.
 */
export function appliedRequest(path: string, report: object): string {
  return JSON.stringify({ op: 'applied', path, data: report }).slice(1, -1)
}

/**
 * The answer to a request that has succeeded.
 * @param result JSON text
 */
export function resultAnswer(result: string): string {
  return `{"result":${result}}`
}

/** Why a request or one delivered write has failed. */
export interface Failure {
  readonly code: string
  /** The HTTP status that the same failure has over REST. */
  readonly status: number
  readonly message: string
  /** For data that violates a schema: its problems. */
  readonly issues?: readonly SchemaIssue[] | undefined
  /** For a batch: the index of the refused write. */
  readonly item?: number
  /** For a write that is stored, but has not reached its commit level: its path, and the nodes that have and lack it. */
  readonly path?: string | undefined
  readonly committed?: readonly string[]
  readonly missing?: readonly string[]
}

/**
 * The answer to a request that has failed, or the end of a subscription.
 * @param isNodeFull true if a watch has found no room. The answer then has `retry`, and the client may ask again later.
 */
export function errorAnswer(error: Failure, isNodeFull = false): string {
  return JSON.stringify({ error, retry: isNodeFull || undefined })
}

/** Says that the node has ended a subscription or a membership in a room. The client may ask for it again. */
export const ENDED_ANSWER = '{"ended":true}'
