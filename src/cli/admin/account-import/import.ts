import { skerryError } from '../../../core/errors.ts'
import { counted, countOf } from '../../../core/fleet/format.ts'
import {
  type ImportAnswer,
  type ImportedUser,
  MAX_IMPORT_BYTES,
  MAX_IMPORT_MEMBERSHIPS,
  MAX_IMPORT_USERS,
} from '../../../features/accounts/import-api.ts'
import { parseHash } from '../../../features/accounts/server/import/hashes.ts'
import { escapeLine, print, writeErr } from '../../output.ts'
import { Remote, type RemoteFlags } from '../../remote.ts'
import type { Refusal } from './records.ts'
import { type FileFlags, readUsers, type UserFile, type UserLine } from './users.ts'

export interface ImportFlags extends RemoteFlags, FileFlags {
  readonly dryRun?: true
}

/** The most bytes of one user, so that a full request fits into the route's limit. */
const MAX_USER_BYTES = MAX_IMPORT_BYTES / 4

/** Runs `skerry account import`. It imports all users that it can, and fails if it has refused any. */
export async function importAccounts(file: string, flags: ImportFlags): Promise<void> {
  const remote = new Remote(flags, { missing: (url) => skerryError('ACCOUNTS_ABSENT', url) })
  const read = await readUsers(file, flags)
  // Shows a wrong address or token before anything is said about the users.
  await remote.text('POST', '/_skerry/accounts/list', { body: '{"limit":1}' })
  describeFile(read)
  const counts = { added: 0, updated: 0, unchanged: 0, deleted: 0, refused: 0 }
  const refuse = ({ line, why }: Refusal): void => {
    counts.refused++
    writeErr(`line ${line}: ${escapeLine(why)}\n`)
  }
  read.refusals.toSorted((a, b) => a.line - b.line).forEach(refuse)
  let schemes: ImportAnswer['schemes'] = {}
  for (const batch of splitIntoBatches([...read.users, ...read.deleted], refuse)) {
    const answer = await send(remote, batch, flags)
    for (const [at, result] of answer.results.entries()) {
      if (result.outcome === 'refused') refuse({ line: batch[at]!.line, why: result.why })
      else counts[result.outcome]++
    }
    schemes = answer.schemes
  }
  const summary = Object.entries(counts).map(([outcome, count]) => `${countOf(count)} ${outcome}`)
  await print(`${flags.dryRun ? 'Nothing was written. Users' : 'Users'}: ${summary.join(', ')}.`)
  for (const [scheme, count] of Object.entries(schemes))
    writeErr(
      `Each sign-in also computes ${scheme}, for the old hashes of ${counted(count, 'user')}.\n`,
    )
  if (counts.refused === 0) return
  writeErr('Correct the refused lines, and import the file again.\n')
  process.exitCode = 1
}

function describeFile({ columns, ignored, users }: UserFile): void {
  writeErr(`fields: ${escapeLine(Object.values(columns).flat().join(', '))}\n`)
  if (ignored.length > 0) writeErr(`ignored fields: ${escapeLine(ignored.join(', '))}\n`)
  const note = (applies: (user: ImportedUser) => boolean, text: string): void => {
    const { length } = users.filter(({ user }) => applies(user))
    if (length > 0) writeErr(`${counted(length, 'user')} ${text}\n`)
  }
  note(({ id }) => id === undefined, 'without an id: the node makes one')
  note(({ passwordHash }) => passwordHash === undefined, 'without a password')
  note(({ emailVerified }) => !emailVerified, 'without a verified address')
  note(({ suspended }) => suspended === true, 'to be suspended')
  const hashes = users.map(({ user }) => user.passwordHash && parseHash(user.passwordHash))
  const valid = hashes.filter((hash) => typeof hash === 'object')
  for (const [scheme, { length }] of Map.groupBy(valid, (hash) => hash.scheme))
    writeErr(`${counted(length, 'hash', 'hashes')} of ${scheme}\n`)
}

function* splitIntoBatches(
  lines: readonly UserLine[],
  refuse: (refusal: Refusal) => void,
): Generator<UserLine[]> {
  let batch = { lines: [] as UserLine[], bytes: 0, teams: 0 }
  for (const each of lines) {
    const bytes = Buffer.byteLength(JSON.stringify(each.user))
    const teams = each.user.teams?.length ?? 0
    if (bytes > MAX_USER_BYTES || teams > MAX_IMPORT_MEMBERSHIPS) {
      const why = `it has more than ${MAX_USER_BYTES} bytes or ${MAX_IMPORT_MEMBERSHIPS} teams`
      refuse({ line: each.line, why })
      continue
    }
    const isFull = batch.lines.length === MAX_IMPORT_USERS || batch.bytes > MAX_USER_BYTES
    if (isFull || batch.teams + teams > MAX_IMPORT_MEMBERSHIPS) {
      yield batch.lines
      batch = { lines: [], bytes: 0, teams: 0 }
    }
    batch.lines.push(each)
    batch.bytes += bytes
    batch.teams += teams
  }
  if (batch.lines.length > 0) yield batch.lines
}

async function send(
  remote: Remote,
  batch: readonly UserLine[],
  { dryRun }: ImportFlags,
): Promise<ImportAnswer> {
  const body = JSON.stringify({ users: batch.map(({ user }) => user), dryRun })
  try {
    const answer = await remote.text('POST', '/_skerry/accounts/import', { body })
    return JSON.parse(answer) as ImportAnswer
  } catch (error) {
    writeErr(`The import has stopped at line ${batch[0]!.line}. It is safe to repeat it.\n`)
    throw error
  }
}
