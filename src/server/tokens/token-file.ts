import type { ErrorObject } from 'ajv'
import { hash } from 'node:crypto'
import { foldedName } from '../../core/author.ts'
import { messageOf } from '../../core/errors.ts'
import { momentIn } from '../../core/moment.ts'
import { assertKey, isGlob } from '../../core/path.ts'
import { parseSecretJson } from '../access/secret-json.ts'
import { isPinHash } from './password.ts'
import { assertPlace, Holder, type Permission } from './permissions.ts'
import {
  idOf,
  MAX_ROLES,
  MIN_TOKEN_LENGTH,
  type UserRecord,
  type TokenFile,
  tokenFileSchema,
  type TokenRecord,
} from './schema.ts'
import { ajv } from './ajv.ts'
import { assertClaimRule } from './claims.ts'
import {
  assertOneRole,
  assertTeamUse,
  isTeamRole,
  roleOf,
  SAMPLE_TEAM,
  TEAM,
  withTeam,
} from './teams.ts'

// Reads a token file, and says in plain words what is wrong with it. No message quotes a token or a password.

const { properties } = tokenFileSchema

/** Leaves the number of roles to {@link checkTokenFile}. */
const fitsSchema = ajv.compile<TokenFile>({
  ...tokenFileSchema,
  properties: { ...properties, roles: { ...properties.roles, maxProperties: undefined } },
})

interface CheckOptions {
  /** Higher for a leader's list, which has each team role once for each team. */
  readonly maxRoles?: number
  /** A file that has passed. Users who are unchanged since are not checked against the roles again. */
  readonly checked?: TokenFile | undefined
}

/**
 * @param checked see {@link CheckOptions.checked}
 * @throws Error that describes the first mistake
 */
export function parseTokenFile(text: string, checked?: TokenFile): TokenFile {
  return checkTokenFile(parseSecretJson(text), { checked })
}

/** @throws Error that describes the first mistake */
export function checkTokenFile(file: unknown, options: CheckOptions = {}): TokenFile {
  const { maxRoles = MAX_ROLES, checked } = options
  if (!fitsSchema(file)) throw new Error(describeMismatch(fitsSchema.errors![0]!, file))
  const { roles = {}, tokens = [], people = [], anonymous = [], claims = [] } = file
  if (Object.keys(roles).length > maxRoles)
    throw new Error(`/roles has more than ${maxRoles} items`)
  if (!(file.tokens ?? file.people ?? file.roles)) throw new Error("it lacks 'tokens' or 'people'")
  about("'anonymous'", () => assertPermissions(anonymous))
  for (const [name, permissions] of Object.entries(roles)) {
    about(`the role '${name}'`, () => {
      assertTeamUse(roles, name)
      assertPermissions(withTeam(permissions, SAMPLE_TEAM))
    })
  }
  for (const [index, rule] of claims.entries())
    about(`the rule /claims/${index}`, () => assertClaimRule(rule, roles))
  const [digests, names, ids] = [new Set<string>(), new Set<string>(), new Set<string>()]
  for (const [index, token] of tokens.entries()) {
    about(`the token '${token.name}' (/tokens/${index})`, () => {
      assertToken(token, file)
      assertNew(digests, digestOf(token), 'the same token is listed twice')
    })
  }
  const isUnchanged = unchangedSince(checked, file)
  for (const [index, user] of people.entries()) {
    about(`the user '${user.name}' (/people/${index})`, () => {
      if (!isUnchanged(user, index)) assertUser(user, file)
      assertNew(names, foldedName(user.name), 'a user with that name already exists')
      assertNew(ids, idOf(user), `another user has the id '${idOf(user)}'`)
    })
  }
  return file
}

/**
 * Checks an edited copy of a valid file. If all names and ids have stayed, only the replaced users can be at fault.
 * @throws Error that describes the first mistake
 */
export function checkEdit(before: TokenFile, after: TokenFile): void {
  const [{ people: known = [] }, { people = [] }] = [before, after]
  const keepsIdentity = (user: UserRecord, at: number) =>
    user.name === known[at]?.name && user.id === known[at].id
  if (after.people && after.roles === before.roles && people.every(keepsIdentity)) {
    try {
      return void checkTokenFile({
        ...after,
        people: people.filter((user, at) => user !== known[at]),
      })
    } catch {
      // The whole check reports the mistake with its true position.
    }
  }
  checkTokenFile(after, { checked: before })
}

/** Returns a test for the users of `file` who have the same record in `before`, under the same definitions of roles. */
export function unchangedSince(
  before: TokenFile | undefined,
  file: TokenFile,
): (user: UserRecord, index: number) => boolean {
  if (!before || JSON.stringify(before.roles) !== JSON.stringify(file.roles)) return () => false
  const { people = [] } = before
  let byName: Map<string, UserRecord> | undefined
  return (user, index) => {
    const known =
      people[index]?.name === user.name
        ? people[index]
        : (byName ??= new Map(people.map((each) => [each.name, each]))).get(user.name)
    return known === user || (known !== undefined && isSameRecord(user, known))
  }
}

/** Several times as fast as `isDeepStrictEqual`. A record has only plain values, and lists of them. */
function isSameRecord(a: UserRecord, b: UserRecord): boolean {
  const isSame = (one: unknown, other: unknown) =>
    Array.isArray(one) && Array.isArray(other)
      ? one.length === other.length && one.every((each, at) => each === other[at])
      : one === other
  const fields = [...Object.keys(a), ...Object.keys(b)] as (keyof UserRecord)[]
  return fields.every((field) => isSame(a[field], b[field]))
}

/** The SHA-256 of a token, in lower-case hex. */
export function digestOf({ token, sha256 }: Pick<TokenRecord, 'token' | 'sha256'>): string {
  return token === undefined ? sha256!.toLowerCase() : hash('sha256', token, 'hex')
}

/** The time of `expires` in ms since the Unix epoch; NaN if there is no such time. */
export function expiryMs(expires: string): number {
  return Date.parse(momentIn(expires) ?? '')
}

/** The permissions of a user or token: its own, and those of its roles. */
export function permissionsOf(
  record: Pick<TokenRecord, 'rights' | 'roles'>,
  file: TokenFile,
): Permission[] {
  const { rights = [], roles = [] } = record
  return [...rights, ...roles.flatMap((role) => roleOf(file.roles!, role))]
}

function about(subject: string, check: () => void): void {
  try {
    check()
  } catch (error) {
    throw new Error(`${subject}: ${messageOf(error)}`, { cause: error })
  }
}

function assertNew(seen: Set<string>, key: string, why: string): void {
  if (seen.has(key)) throw new Error(why)
  seen.add(key)
}

function assertPermissions(permissions: readonly Permission[]): void {
  if (isTeamRole(permissions)) throw new Error(`${TEAM} works only in a role; move it to 'roles'`)
  new Holder('', permissions)
}

function assertToken(record: TokenRecord, file: TokenFile): void {
  const { token, sha256, expires, place, rights, roles } = record
  if ((token === undefined) === (sha256 === undefined))
    throw new Error("give it either 'token' or 'sha256'")
  if ((rights ?? roles) === undefined) throw new Error("give it 'rights' or 'roles'")
  if (expires !== undefined && Number.isNaN(expiryMs(expires)))
    throw new Error("'expires' is not a valid date or time")
  if (place !== undefined) assertPlace(place)
  assertPermissions(rights ?? [])
  assertRolesAndPlaces(record, file)
}

export function assertUser(user: UserRecord, file: TokenFile): void {
  const { name, id = '', password } = user
  for (const [what, text] of Object.entries({ 'a name': name, 'an id': id }))
    if (/[/*{}\p{Cc}]|^\s|\s$/u.test(text))
      throw new Error(`${what} must not contain / * { }, or begin or end with a space`)
  assertRolesAndPlaces(user, file)
  const why = isPinHash(password) && whyNoPin(user, file)
  if (why) throw new Error(`${why}; use a password of eight characters or more, not only digits`)
}

/** The reason why this user may not have a PIN, if any. A thief finds a PIN from its hash within hours. */
export function whyNoPin(user: UserRecord, file: TokenFile): string | undefined {
  const { at = [] } = user
  if (at.length > 1 || at.some(isGlob)) return 'a PIN is for one place only'
  const isAdmin = permissionsOf(user, file).some(({ verbs }) => verbs.includes('admin'))
  return isAdmin ? "a PIN is too weak for the permission 'admin'" : undefined
}

function assertRolesAndPlaces(record: TokenRecord | UserRecord, { roles = {} }: TokenFile): void {
  record.at?.forEach(assertKey)
  for (const role of record.roles ?? []) assertOneRole(roles, role)
}

/** Describes the expected format of each field that has a pattern in the schema. */
const FORMS: Readonly<Record<string, string>> = {
  token: 'may have only letters, digits and . _ ~ + / -, and = at its end',
  sha256: 'must be 64 hex digits',
  expires: 'must be a date such as 2027-01-31, or a time such as 2027-01-31T18:00:00Z',
  password: "must be a hash, not the password; 'skerry person add' writes it",
}

const TYPES: Readonly<Record<string, string>> = {
  array: 'a list in [ ]',
  boolean: 'true or false',
  integer: 'a whole number',
  object: 'an object in { }',
  string: 'a string in quotes',
  'string,boolean,number,object':
    'a string in quotes, true, false, a number, or like { "word": "plans:read" }',
}

/** Words a schema violation without quoting any value. */
export function describeMismatch(error: ErrorObject, file: unknown): string {
  const { instancePath: pointer } = error
  const [, kind, index] = /^\/(tokens|people)\/(\d+)/.exec(pointer) ?? []
  const records = kind && (file as Record<string, ({ name?: unknown } | null)[]>)[kind]
  const name = records ? records[Number(index)]?.name : undefined
  const owner = typeof name === 'string' && name !== '' ? ` (of '${name.slice(0, 128)}')` : ''
  return `${pointer || 'it'}${owner} ${mistakeOf(error)}`
}

function mistakeOf({ keyword, params, instancePath, message }: ErrorObject): string {
  const given = (name: string) => String(params[name])
  switch (keyword) {
    case 'type':
      return `must be ${TYPES[given('type')]}`
    case 'required':
      return `lacks '${given('missingProperty')}'`
    case 'additionalProperties': {
      const field = given('additionalProperty')
      // A longer name may be a token in the wrong place.
      return `has an unknown field${field.length < MIN_TOKEN_LENGTH ? ` '${field}'` : ''}`
    }
    case 'pattern':
      return FORMS[instancePath.split('/').at(-1)!]!
    case 'enum':
      return `must be one of ${(params['allowedValues'] as string[]).join(', ')}`
    case 'uniqueItems':
      return 'names a verb twice'
    case 'minProperties':
    case 'minItems':
    case 'minLength':
      return params['limit'] === 1 ? 'is empty' : `needs at least ${given('limit')} characters`
    case 'maxLength':
      return `has more than ${given('limit')} characters`
    case 'maxItems':
    case 'maxProperties':
      return `has more than ${given('limit')} items`
    default:
      return message ?? 'is not valid'
  }
}
