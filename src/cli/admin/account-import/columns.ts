import type { UserRecord } from './records.ts'

/** The names that exports have for each part of a user. Case, spaces, `-` and an inner `_` don't matter. */
const NAMES = {
  id: ['id', 'user_id', 'localId', '_id', 'uid'],
  email: ['email', 'email_address'],
  name: ['name', 'display_name', 'full_name'],
  hash: ['password_hash', 'encrypted_password', 'password_digest', 'hashed_password', 'password'],
  // Supabase has `confirmed_at` too, which a confirmed phone number also sets.
  verified: ['email_verified', 'email_confirmed_at', 'email_verified_at', 'confirmed_at'],
  teams: ['teams'],
  suspended: ['suspended', 'disabled', 'blocked', 'banned'],
  bannedUntil: ['banned_until'],
  deleted: ['deleted_at'],
} as const

type Part = keyof typeof NAMES

/** The fields of a file that hold each part of a user. */
export type Columns = Readonly<Record<Part, readonly string[]>>

/**
 * Chooses the fields for the whole file, since JSON may leave out an empty one. Of several, the first name counts,
 * except that each reason for a suspension does.
 */
export function chooseColumns(records: readonly UserRecord[]): Columns {
  const present = new Set<string>()
  for (const { fields } of records) for (const name of fields.keys()) present.add(name)
  const spellings = Map.groupBy(present, simplify)
  const chosen = Object.entries(NAMES).map(([part, names]) => {
    const found = names.map((name) => spellings.get(simplify(name))).filter((all) => !!all)
    return [part, part === 'suspended' ? found.flat() : (found[0] ?? [])]
  })
  return Object.fromEntries(chosen) as Columns
}

function simplify(name: string): string {
  return name.toLowerCase().replace(/(?<!^)[-_ ]/g, '')
}
