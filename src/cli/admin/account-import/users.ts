import { excerpt } from '../../../core/errors/excerpt.ts'
import type { ImportedTeam, ImportedUser } from '../../../features/accounts/import-api.ts'
import { lineFault } from '../../transfer/import/row.ts'
import { type Choice, chooseColumns } from './columns.ts'
import { FieldFault, RecordFault } from './faults.ts'
import { readFirebaseConfig } from './firebase.ts'
import { type ReadFlags, readUserRecords, type Refusal } from './records.ts'
import { parseUser } from './user.ts'

/** The parts in which the rows of one user must agree, with their words in a message. */
const PARTS = [
  ['id', 'id'],
  ['email', 'address'],
  ['name', 'name'],
  ['emailVerified', 'verification'],
  ['suspended', 'suspension'],
  ['passwordHash', 'password'],
] as const

export interface FileFlags extends ReadFlags {
  readonly verified?: true
  readonly ignore?: readonly string[]
  readonly firebaseConfig?: string
}

export interface UserLine {
  readonly line: number
  readonly user: ImportedUser
}

export interface UserFile extends Choice {
  readonly users: readonly UserLine[]
  readonly refusals: readonly Refusal[]
  /** The users whom the other system has deleted. */
  readonly deleted: readonly UserLine[]
}

/**
 * Reads the users of a file.
 * @throws SKERRY_FILE_FAILED, or SKERRY_FILE_INVALID for a fault that concerns more than one user
 */
export async function readUsers(file: string, flags: FileFlags): Promise<UserFile> {
  const { firebaseConfig, verified: isVerified = false } = flags
  const firebaseHash = firebaseConfig ? await readFirebaseConfig(firebaseConfig) : undefined
  const all = await readUserRecords(file, flags)
  const records = all.filter((record) => 'fields' in record)
  const refusals = all.filter((record) => 'why' in record)
  const { columns, ignored } = chooseColumns(records, file, flags.ignore ?? [])
  const lines: UserLine[] = []
  const deletedLines: UserLine[] = []
  for (const record of records) {
    try {
      const user = parseUser(record, { columns, firebaseHash, isVerified })
      if (user.deleted) deletedLines.push({ line: record.line, user })
      else lines.push({ line: record.line, user })
    } catch (error) {
      if (error instanceof FieldFault) throw lineFault(file, record.line, error.message)
      if (!(error instanceof RecordFault)) throw error
      refusals.push({ line: record.line, why: error.message })
    }
  }
  assertSeparateIds(lines, file)
  const merged = mergeRepeats(lines)
  const allRefusals = [...refusals, ...merged.refusals]
  // A deleted user may have signed up again with the same address.
  const present = new Set(lines.map(({ user }) => user.id ?? user.email))
  const deleted = deletedLines.filter(({ user }) => !present.has(user.id ?? user.email))
  return { columns, ignored, users: merged.users, refusals: allRefusals, deleted }
}

/** Tables with serial ids have a user 1 and a team 1. The node would take whichever comes first, and for good. */
function assertSeparateIds(lines: readonly UserLine[], file: string): void {
  const ids = new Set(lines.map(({ user }) => user.id))
  for (const { line, user } of lines) {
    const team = user.teams?.find(({ id }) => ids.has(id))
    if (team === undefined) continue
    const id = excerpt(team.id)
    const why = `a user and a team both have the id '${id}'; give all teams a prefix, as in 'team-${id}'`
    throw lineFault(file, line, why)
  }
}

/**
 * Merges the rows that a join gives for each team of a user, or for each way to sign in. Refuses all rows that disagree,
 * since any may be right.
 */
function mergeRepeats(lines: readonly UserLine[]): { users: UserLine[]; refusals: Refusal[] } {
  const byEmail = Map.groupBy(lines, ({ user }) => user.email)
  const byId = Map.groupBy(lines, ({ user }) => user.id ?? user.email)
  const users: UserLine[] = []
  const refusals: Refusal[] = []
  for (const own of byEmail.values()) {
    const { line, user } = own.find((each) => each.user.passwordHash !== undefined) ?? own[0]!
    const related = [...own, ...byId.get(user.id ?? user.email)!]
    const rival = related.find((other) => findDifference(user, other.user) !== undefined)
    if (rival === undefined) {
      const teams = mergeTeams(own.flatMap((each) => each.user.teams ?? []))
      users.push({ line, user: { ...user, teams } })
      continue
    }
    const part = findDifference(user, rival.user)!
    const why = `lines ${line} and ${rival.line} have the same id or address, but differ in the ${part}`
    for (const each of own) refusals.push({ line: each.line, why })
  }
  return { users, refusals }
}

/** Names a part in which another row contradicts the user. The row of an OAuth provider has no password. */
function findDifference(user: ImportedUser, row: ImportedUser): string | undefined {
  const other = { ...row, passwordHash: row.passwordHash ?? user.passwordHash }
  return PARTS.find(([part]) => user[part] !== other[part])?.[1]
}

function mergeTeams(teams: readonly ImportedTeam[]): ImportedTeam[] {
  return Array.from(Map.groupBy(teams, ({ id }) => id).values(), (same) => ({
    ...same[0]!,
    role: [...new Set(same.map(({ role = 'member' }) => role))].join(),
  }))
}
