import { skerryError } from '../../../../core/errors.ts'
import { type ImportedUser, MAX_IMPORT_MEMBERSHIPS, MAX_IMPORT_USERS } from '../../import-api.ts'

/** The type of each field. One that ends with `?` is optional. */
type Shape = Readonly<Record<string, string>>

const USER: Shape = {
  id: 'string?',
  email: 'string',
  name: 'string?',
  emailVerified: 'boolean?',
  passwordHash: 'string?',
  suspended: 'boolean?',
  deleted: 'boolean?',
  teams: 'array?',
}

const TEAM: Shape = { id: 'string', role: 'string?', name: 'string?' }

/**
 * Checks the form and size of a request's `users`. A bad value refuses only its user, later.
 * @throws SKERRY_REQUEST_INVALID
 */
export function parseUsers(given: unknown): ImportedUser[] {
  const users = parseList<ImportedUser>('users', given, USER, MAX_IMPORT_USERS)
  const teams = users.flatMap(({ teams = [] }) => teams)
  parseList('the teams of all users', teams, TEAM, MAX_IMPORT_MEMBERSHIPS)
  return users
}

function parseList<Item>(name: string, given: unknown, shape: Shape, most: number): Item[] {
  if (Array.isArray(given) && given.length <= most && given.every((item) => fits(item, shape)))
    return given as Item[]
  const fields = Object.entries(shape).map(([field, type]) => `${field}: ${type}`)
  throw skerryError(
    'REQUEST_INVALID',
    `send ${name} as at most ${most} of { ${fields.join(', ')} }`,
  )
}

function fits(item: unknown, shape: Shape): boolean {
  if (typeof item !== 'object' || item === null) return false
  const fields = item as Record<string, unknown>
  return Object.keys({ ...shape, ...fields }).every((name) => {
    const type = Array.isArray(fields[name]) ? 'array' : typeof fields[name]
    if (!Object.hasOwn(shape, name)) return false
    return type === 'undefined' ? shape[name]!.endsWith('?') : shape[name]!.startsWith(type)
  })
}
