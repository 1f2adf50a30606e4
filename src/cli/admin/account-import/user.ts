import { excerpt } from '../../../core/errors/excerpt.ts'
import type { ImportedTeam, ImportedUser } from '../../../features/accounts/import-api.ts'
import { mongoId } from '../../transfer/import/json.ts'
import { isJson } from '../../transfer/import/printouts.ts'
import type { Columns } from './columns.ts'
import type { FirebaseHash } from './firebase.ts'
import type { UserRecord } from './records.ts'

const TRUE = /^(true|t|yes|1)$/i
const FALSE = /^(false|f|no|0)$/i

/** Matches the start of a time, also as a spreadsheet or MongoDB writes it, but not the zero times of MySQL, Go and Unix. */
const TIME = /^(?!000[01]-|1970-01-01)(\d{1,4}[-/.]\d\d?[-/.]\d|\d{10,13}$|\{\s*"\$date")/

/** Says why one record can't be imported. */
export class RecordFault extends Error {}

export interface Reading {
  readonly columns: Columns
  readonly firebaseHash: FirebaseHash | undefined
  /** True to take each address as verified. */
  readonly isVerified: boolean
}

/**
 * Converts a record to the user that the node takes. Returns undefined for a user whom the other system has deleted.
 * @throws RecordFault
 */
export function parseUser({ fields }: UserRecord, reading: Reading): ImportedUser | undefined {
  const { columns } = reading
  const read = (part: keyof Columns) => columns[part].map((name) => fields.get(name)).find(Boolean)
  const isSet = (name: string) => parseFlag(name, fields.get(name))
  if (columns.deleted.some(isSet)) return undefined
  const email = read('email')?.toLowerCase()
  if (email === undefined) throw new RecordFault('it has no address')
  const id = read('id')
  if (id === undefined && columns.id.length > 0) throw new RecordFault('it has no id')
  return {
    id: id && parseId(id, fields),
    email,
    name: read('name'),
    emailVerified: reading.isVerified || columns.verified.some(isSet),
    passwordHash: parseHash(read('hash'), fields, reading.firebaseHash),
    suspended: columns.suspended.some(isSet) || isBanned(read('bannedUntil')),
    teams: parseTeams(read('teams')),
  }
}

/** Reads a boolean, or the time at which something became true. */
function parseFlag(name: string, text: string | undefined): boolean {
  if (text === undefined || FALSE.test(text)) return false
  if (TRUE.test(text) || TIME.test(text)) return true
  throw new RecordFault(`its '${excerpt(name)}' is neither true, false nor a time`)
}

function isBanned(until: string | undefined): boolean {
  // A time that can't be read, such as `infinity`, must not lift a ban.
  return until !== undefined && !(Date.parse(until) <= Date.now())
}

function parseId(text: string, fields: UserRecord['fields']): string {
  if (/^\d[.,]\d+E\+\d+$/i.test(text))
    throw new RecordFault('a spreadsheet has rounded its id; import the original export')
  const id = (text.startsWith('{') && isJson(text) && mongoId(text)) || text
  // Auth0's export of hashes has only the end of the id that its tokens have.
  const isAuth0 = ['_id', 'tenant', 'connection'].every((name) => fields.has(name))
  return isAuth0 && !id.includes('|') ? `auth0|${fields.get('alt_id') ?? id}` : id
}

function parseHash(
  hash: string | undefined,
  fields: UserRecord['fields'],
  firebaseHash: FirebaseHash | undefined,
): string | undefined {
  const salt = fields.get('salt')
  if (hash === undefined || salt === undefined || hash.startsWith('$')) return hash
  if (firebaseHash) return firebaseHash(salt, hash)
  throw new RecordFault('its hash has a separate salt; for Firebase, pass --firebase-config')
}

/** Reads `north:owner, south`, or a JSON array of such texts or of objects. */
function parseTeams(text: string | undefined): ImportedTeam[] {
  if (text === undefined) return []
  const isArray = text.startsWith('[')
  if (isArray && !isJson(text)) throw new RecordFault('its teams are not valid JSON')
  const items = isArray ? (JSON.parse(text, keepDigits) as unknown[]) : text.split(/[,;]/)
  return items.filter((item) => item !== null && item !== '').map(parseTeam)
}

function keepDigits(_name: string, value: unknown, context?: { source?: string }): unknown {
  return typeof value === 'number' ? context?.source : value
}

function parseTeam(item: unknown): ImportedTeam {
  if (typeof item === 'string') {
    const [, id, role] = /^([^\s:]+)(?::(\S+))?$/.exec(item.trim()) ?? []
    if (id !== undefined) return { id, role }
  } else {
    const { id, role, name, ...others } = item as Record<string, unknown>
    if (typeof id === 'string' && isText(role) && isText(name) && Object.keys(others).length === 0)
      return { id, role: role ?? undefined, name: name ?? undefined }
  }
  throw new RecordFault(
    "write its teams as 'north:owner, south', or as JSON with id, role and name",
  )
}

function isText(value: unknown): value is string | null | undefined {
  return typeof (value ?? '') === 'string'
}
