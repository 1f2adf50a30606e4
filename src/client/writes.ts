import type { CommitLevel } from '../core/commitment.ts'
import { jsonOf } from '../core/value.ts'
import type { Draft } from './draft.ts'
import { clientError } from './error.ts'
import { assertSendable } from './message.ts'
import type { Offline } from './offline.ts'
import type { WriteOutcome } from './outbox.ts'
import type { Requests } from './requests.ts'

const OPS: readonly Draft['op'][] = ['set', 'push', 'patch', 'add', 'delete']

export interface Written {
  readonly path: string
  /** The last segment of the path. */
  readonly index: string
  /**
   * `written`: a node has it, durably. `pending`: it waits on this device for a connection. `overruled`: a node has
   * a newer version, which stays. `known`: the node had it already.
   */
  readonly outcome: WriteOutcome
}

export interface WriteOptions {
  /**
   * The nodes that must have the write durably: `ONE`; `QUORUM`, more than half; or `ALL` known nodes that share the
   * path. Not with `offline`. Default: the connected node.
   */
  readonly commit?: CommitLevel
  /** Timeout for `commit`, from 1 to 60,000 ms. Default 5,000. */
  readonly commitTimeoutMs?: number
}

export async function sendWrites(
  requests: Requests,
  drafts: readonly Draft[],
  { commit, commitTimeoutMs: timeoutMs }: WriteOptions,
): Promise<Written[]> {
  const { op, path } = drafts[0]!
  const isBatch = drafts.length > 1
  const members = isBatch ? `"op":"batch","data":${batchJson(drafts)}` : membersOf(drafts[0]!)
  assertSendable(members)
  const level = JSON.stringify({ commit, timeoutMs }).slice(1, -1)
  const answer = await requests.ask(level ? `${members},${level}` : members, false)
  if (isBatch) return written(JSON.parse(answer) as string[], 'written')
  // Only a push gets its path from the node.
  return written([op === 'push' ? (JSON.parse(answer) as Written).path : path], 'written')
}

export async function keepWrites(
  offline: Offline,
  drafts: readonly Draft[],
  { commit }: WriteOptions,
): Promise<Written[]> {
  const json = batchJson(drafts)
  assertSendable(json)
  if (commit !== undefined) {
    const why = 'with offline, nobody waits for nodes; connect without'
    throw clientError('CLIENT_OPTION_INVALID', 'commit', why)
  }
  // The outbox gets a copy, since the caller may change its objects.
  const { paths, outcome } = await offline.write(JSON.parse(json) as Draft[])
  return written(paths, outcome)
}

function batchJson(drafts: readonly Draft[]): string {
  const texts = drafts.map(
    (draft) => `{${membersOf(draft)}${draft.op === 'patch' ? ',"form":"merge-patch"' : ''}}`,
  )
  return `[${texts.join()}]`
}

function membersOf({ op, path, data, ...rest }: Draft): string {
  // Refuse unknown fields, so that a condition meant for REST is not silently ignored.
  const [unknown] = OPS.includes(op) ? Object.keys(rest) : ['op']
  if (unknown) throw clientError('CLIENT_OPTION_INVALID', unknown, 'it is unknown')
  assertText(path)
  const value = op === 'delete' ? '' : `,"data":${jsonText(data)}`
  return `"op":"${op}","path":${JSON.stringify(path)}${value}`
}

function written(paths: readonly string[], outcome: WriteOutcome): Written[] {
  return paths.map((path) => ({ path, index: path.slice(path.lastIndexOf('/') + 1), outcome }))
}

/**
 * Refuses a path that is not a string, which would make the node disconnect again and again.
 * @throws SKERRY_CLIENT_OPTION_INVALID
 */
export function assertText(path: unknown): void {
  if (typeof path !== 'string') throw clientError('CLIENT_OPTION_INVALID', 'path', 'it is no text')
}

/** @throws SKERRY_VALUE_INVALID */
function jsonText(value: unknown): string {
  try {
    return jsonOf(value)
  } catch (error) {
    throw clientError('VALUE_INVALID', (error as Error).message)
  }
}
