import { skerryError } from '../../core/errors.ts'
import { jsonElements, jsonMembers } from '../../core/json.ts'
import { pastTimeAt } from '../moment.ts'
import type { Remote } from '../remote.ts'
import { warnOfUserId } from './user-id.ts'
import { writeErr, writeOut } from '../output.ts'

export interface ChangesFlags {
  readonly origin?: string
  readonly by?: string
  readonly since?: string
  readonly deleted?: true
  readonly limit?: string
  readonly json?: true
}

/**
 * Prints the matching changes, page by page.
 * @param row formats a version as table cells
 */
export async function printChanges(
  remote: Remote,
  key: string | undefined,
  { origin, by, since, deleted, limit, json }: ChangesFlags,
  row: (version: string) => string[],
): Promise<void> {
  const sinceMs = since === undefined ? undefined : pastTimeAt('--since', since)
  const from = sinceMs === undefined ? undefined : String(BigInt(sinceMs) * 1_000_000n)
  const most = limitOf(limit)
  let count = 0
  let userId: string | undefined
  for await (const answer of remote.pages('/_skerry/changes', { key, origin, by, since: from })) {
    const fields = jsonMembers(answer)
    if (fields.has('userId')) userId = JSON.parse(fields.get('userId')!) as string
    const page = jsonElements(fields.get('changes')!)
    const changes = (deleted ? page.filter(isCurrentDelete) : page).slice(0, most - count)
    const lines = changes.map((text) => {
      const path = JSON.parse(jsonMembers(text).get('path')!) as string
      return [path, ...row(text)].join('\t')
    })
    const cut = changes.length < page.length ? `{"changes":[${changes.join()}]}` : answer
    const output = json === true ? cut : lines.join('\n')
    if (output !== '') writeOut(`${output}\n`, true)
    count += lines.length
    if (count >= most) break
  }
  if (deleted) await warnOfPurges(remote, sinceMs!)
  if (userId !== undefined) {
    if (count === 0) process.exitCode = 1
    return warnOfUserId(by!, userId)
  }
  if (count > 0 || json === true) return
  const writer = [by, origin].filter((name) => name !== undefined).join(' at ')
  const when = since === undefined ? '' : ` since ${since}`
  writeErr(
    `${deleted ? 'The node lists no delete' : 'Nothing was written'}${writer && ` by ${writer}`}${when}.\n`,
  )
  // The id can't be validated: a node knows neither removed users, nor the users of other places.
  if (by !== undefined) writeErr("--by takes a user's id, which a rename does not change.\n")
}

function isCurrentDelete(change: string): boolean {
  const fields = jsonMembers(change)
  return fields.get('deleted') === 'true' && fields.get('kind') === '"current"'
}

async function warnOfPurges(remote: Remote, sinceMs: number): Promise<void> {
  const { sync } = JSON.parse(await remote.text('GET', '/_skerry/status')) as {
    sync?: { collection?: { keptSinceMs?: number } }
  }
  const keptSinceMs = sync?.collection?.keptSinceMs
  if (keptSinceMs === undefined || keptSinceMs < sinceMs) return
  writeErr(
    `The list may be incomplete, since the node has purged tombstones up to ${new Date(keptSinceMs).toISOString()}.\n`,
  )
  process.exitCode = 1
}

function limitOf(text: string | undefined): number {
  if (text === undefined) return Infinity
  if (/^[1-9]\d*$/.test(text)) return Number(text)
  throw skerryError('OPTION_INVALID', '--limit', text, 'use a whole number from 1')
}
