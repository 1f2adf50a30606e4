import { excerpt } from '../../../core/errors/excerpt.ts'
import type { ImportedTeam, ImportedUser } from '../../../features/accounts/import-api.ts'
import { mongoId } from '../../transfer/import/json.ts'
import { isJson } from '../../transfer/import/printouts.ts'
import type { Columns } from './columns.ts'
import { FieldFault, RecordFault } from './faults.ts'
import type { FirebaseHash } from './firebase.ts'
import type { Fields, UserRecord } from './records.ts'
import { isAnySet, isSuspended } from './status.ts'

export interface Reading {
  readonly columns: Columns
  readonly firebaseHash: FirebaseHash | undefined
  /** True to take each address as verified. */
  readonly isVerified: boolean
}

/** An item of Auth0's `identifiers`. */
interface Identifier {
  readonly type?: unknown
  readonly value?: unknown
  readonly verified?: unknown
}

/**
 * Converts a record to the user that the node takes. Of a deleted user, it reads only what identifies them.
 * @throws RecordFault, FieldFault
 */
export function parseUser({ fields }: UserRecord, reading: Reading): ImportedUser {
  const { columns } = reading
  const read = (part: keyof Columns) => readAgreed(fields, columns[part])
  if (isAnySet(fields, columns.deleted))
    return {
      id: parseId(fields, columns),
      email: read('email')?.toLowerCase() ?? '',
      deleted: true,
    }
  const suspended = isSuspended(fields, columns)
  const identifiers = parseIdentifiers(read('identifiers'))
  const email = read('email')?.toLowerCase() ?? findOnlyAddress(identifiers)
  const isVerified = (): boolean =>
    read('verified') === undefined
      ? identifiers.get(email) === true || listsAddress(read('verifiedAddresses'), email)
      : isAnySet(fields, columns.verified)
  const fullName = [read('firstName'), read('lastName')].filter(Boolean).join(' ')
  return {
    id: parseId(fields, columns),
    email,
    name: read('name') ?? (fullName || findName(read('metadata'))),
    emailVerified: reading.isVerified || isVerified(),
    passwordHash: parseHash(read('hash'), read('salt'), reading.firebaseHash),
    suspended,
    teams: parseTeams(read('teams')),
  }
}

/** Reads the one value that the fields have, such as `id` and `user_id`. In a join, they may be of different tables. */
function readAgreed(fields: Fields, names: readonly string[]): string | undefined {
  const [first, ...others] = names.filter((name) => fields.get(name) !== undefined)
  if (first === undefined) return undefined
  const text = unwrapId(fields.get(first)!)
  const rival = others.find((name) => unwrapId(fields.get(name)!) !== text)
  if (rival === undefined) return text
  const both = `'${excerpt(first)}' and '${excerpt(rival)}'`
  throw new FieldFault(`its ${both} differ; name the one that is not the user's by --ignore`)
}

function unwrapId(text: string): string {
  return (/^\{\s*"\$/.test(text) && isJson(text) && mongoId(text)) || text
}

function parseId(fields: Fields, columns: Columns): string | undefined {
  if (columns.id.length === 0) return undefined
  const id = readAgreed(fields, columns.id)
  if (id === undefined) throw new RecordFault('it has no id')
  if (/^\d([.,]\d+)?E\+\d+$/i.test(id))
    throw new RecordFault('a spreadsheet has rounded its id; import the original export')
  if (id.startsWith("'"))
    throw new FieldFault('its id begins with an apostrophe, as a spreadsheet marks text; remove it')
  if (columns.auth0.length === 0 || id.includes('|')) return id
  // Auth0's export of hashes has only the end of the id that its tokens have.
  const own = columns.auth0.includes('alt_id') ? fields.get('alt_id') : undefined
  return `auth0|${own ?? id}`
}

/** Maps each address in Auth0's `identifiers` to whether it is verified. */
function parseIdentifiers(text = '[]'): Map<string, boolean> {
  const items: unknown = isJson(text) && JSON.parse(text)
  if (!Array.isArray(items))
    throw new FieldFault("its identifiers are no JSON array, as Auth0's are; name them by --ignore")
  const addresses = new Map<string, boolean>()
  for (const item of items) {
    const { type, value, verified } = Object(item) as Identifier
    if (type === 'email' && typeof value === 'string')
      addresses.set(value.toLowerCase(), verified === true)
  }
  return addresses
}

function findOnlyAddress(identifiers: ReadonlyMap<string, boolean>): string {
  const [email, other] = identifiers.keys()
  if (email === undefined) throw new RecordFault('it has no address')
  if (other !== undefined) throw new RecordFault("it has several addresses; put one into 'email'")
  return email
}

/** Searches Clerk's list, which has `|` between its addresses, or is JSON. */
function listsAddress(list: string | undefined, email: string): boolean {
  return (
    list
      ?.toLowerCase()
      .split(/[\s|,;"[\]]+/)
      .includes(email) ?? false
  )
}

/** Finds the name in Supabase's metadata. Users can write anything there, so nothing else of it counts. */
function findName(metadata: string | undefined): string | undefined {
  if (metadata === undefined) return undefined
  if (!isJson(metadata))
    throw new FieldFault('its metadata is not JSON; correct it, or name that field by --ignore')
  const data = Object(JSON.parse(metadata)) as Record<string, unknown>
  const read = (name: string) => (typeof data[name] === 'string' ? data[name].trim() : '')
  const parts = `${read('first_name')} ${read('last_name')}`.trim()
  return read('full_name') || read('name') || read('display_name') || parts || undefined
}

function parseHash(
  hash: string | undefined,
  salt: string | undefined,
  firebaseHash: FirebaseHash | undefined,
): string | undefined {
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
