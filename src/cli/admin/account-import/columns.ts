import { skerryError } from '../../../core/errors.ts'
import { naming } from '../../../core/errors/excerpt.ts'
import { lineFault } from '../../transfer/import/row.ts'
import { KEY_FIELD, type UserRecord } from './records.ts'

/** The words for a user who may not sign in. */
export const BANS = ['suspended', 'disabled', 'blocked', 'banned', 'locked', 'deactivated']

const flagNames = (word: string) => [word, `is_${word}`, `${word}_at`]

/** The names that exports have for each part of a user. Case, spaces, `-` and an inner `_` don't matter. */
const NAMES = {
  id: ['id', 'user_id', 'localId', '_id', 'uid'],
  email: ['email', 'email_address', 'primary_email_address'],
  identifiers: ['identifiers'],
  name: ['name', 'display_name', 'full_name'],
  firstName: ['first_name', 'given_name'],
  lastName: ['last_name', 'family_name'],
  metadata: ['raw_user_meta_data', 'user_metadata'],
  hash: ['password_hash', 'encrypted_password', 'password_digest', 'hashed_password', 'password'],
  salt: ['salt', 'password_salt'],
  // Supabase has `confirmed_at` too, which a confirmed phone number also sets.
  verified: ['email_verified', 'email_confirmed_at', 'email_verified_at', 'confirmed_at'],
  verifiedAddresses: ['verified_email_addresses'],
  teams: ['teams'],
  active: ['active', 'is_active', 'enabled', 'is_enabled'],
  banned: BANS.flatMap(flagNames),
  bannedUntil: BANS.map((word) => `${word}_until`),
  banExpires: ['ban_expires'],
  deleted: ['deleted', 'discarded'].flatMap(flagNames),
} as const

type Part = keyof typeof NAMES

/** The parts of which each name is read. Of the others, only the first name that the file has counts. */
const READ_ALL: readonly string[] = ['id', 'active', 'banned', 'bannedUntil', 'deleted']

/** The fields by which Auth0's export of hashes is known. */
const AUTH0 = ['_id', 'tenant', 'connection']

/** Matches the words of a name that may say who can sign in, also if they are run together, as in `accountstatus`. */
const STATUS =
  /status|state\b|active|activat|enabl|disabl|suspen|banned|\bbans?\b|locked|lockout|\bb?lock\b|blacklist|delet|remov|archiv|discard|trashed|expir|approv|closed|frozen|terminat|revoked|anonymi[sz]|destroy|erased|restrict|paused|(can|allow) ?(log|sign) ?in|(log|sign) ?in ?allowed/

/** Matches the names whose status is that of something else than the user, such as `two_factor_enabled`. */
const OTHER_SUBJECT = /token|factor|\b(2fa|mfa|t?otp|reason|last|reset)\b|email change/

export type Columns = Readonly<Record<Part | 'auth0', readonly string[]>>

export interface Choice {
  /** The fields of a file that hold each part of a user. */
  readonly columns: Columns
  /** All other fields. */
  readonly ignored: readonly string[]
}

/**
 * Chooses the fields for the whole file, since JSON may leave out an empty one.
 * @param ignore the fields that the user has said to leave out
 * @throws SKERRY_FILE_INVALID if a field that matters is missing or not understood, SKERRY_OPTION_INVALID
 */
export function chooseColumns(
  records: readonly UserRecord[],
  file: string,
  ignore: readonly string[],
): Choice {
  const present = new Set<string>()
  for (const { fields } of records) for (const name of fields.keys()) present.add(name)
  const offered = present.difference(findIgnored([...present], ignore))
  const spellings = Map.groupBy(offered, simplify)
  const chosen = Object.entries(NAMES).map(([part, names]) => {
    const found = names.map((name) => spellings.get(simplify(name))).filter((all) => !!all)
    return [part, READ_ALL.includes(part) ? found.flat() : (found[0] ?? [])]
  })
  const isAuth0 = AUTH0.every((name) => offered.has(name))
  const auth0 = isAuth0 ? ['tenant', 'connection', 'alt_id'].filter((one) => offered.has(one)) : []
  const columns = { ...Object.fromEntries(chosen), auth0 } as Columns
  const read = new Set(Object.values(columns).flat())

  if (records.length > 0 && columns.email.length + columns.identifiers.length === 0) {
    const why = `no field is named 'email'; rename the one with the addresses. The file has ${naming([...present])}`
    throw lineFault(file, 1, why)
  }
  if (columns.id.length === 0 && offered.has(KEY_FIELD)) {
    const why = `the users have names in an object, which may be their ids; give each a field 'id', or pass --ignore '${KEY_FIELD}'`
    throw lineFault(file, 1, why)
  }
  assertNoUnknownStatus(records, [...offered.difference(read)], file)
  return { columns, ignored: [...present.difference(read)] }
}

function findIgnored(present: readonly string[], ignore: readonly string[]): Set<string> {
  const unknown = ignore.find((name) => !present.includes(name))
  if (unknown === undefined) return new Set(ignore)
  throw skerryError('OPTION_INVALID', '--ignore', unknown, `the file has ${naming(present)}`)
}

/** A user whom the other system has shut out must not get in because their status has a name of its own. */
function assertNoUnknownStatus(
  records: readonly UserRecord[],
  unread: readonly string[],
  file: string,
): void {
  const doubtful = unread
    .filter(mayBeStatus)
    .filter((name) => records.some(({ fields }) => fields.get(name) !== undefined))
  if (doubtful.length === 0) return
  const why =
    `${naming(doubtful.map((name) => `'${name}'`))} may say who can sign in; ` +
    "export that as true or false in a field 'suspended' or 'deleted', " +
    `or if it bars nobody, pass --ignore '${doubtful.join()}'`
  throw lineFault(file, 1, why)
}

function mayBeStatus(name: string): boolean {
  const words = name
    .replace(/(?<=[a-z])(?=[A-Z])|[\W_]+/g, ' ')
    .trim()
    .toLowerCase()
  return STATUS.test(words) && !OTHER_SUBJECT.test(words)
}

export function simplify(name: string): string {
  return name.toLowerCase().replace(/(?<!^)[-_ ]/g, '')
}
