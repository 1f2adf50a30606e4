import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { scratchDir } from '../../../cli/command.ts'
import { account } from '../commands.ts'

/** Unicode normalisation changes the first letter. */
export const OLD = 'ﬁve öld words'
export const NEWER = 'changed over there'

/** Hashes of {@link OLD}, made by crypt(3) of libxcrypt and by Python's hashlib. */
export const HASHES = {
  '2a': '$2a$04$abcdefghijklmnopqrstuu2wARoi36FunfQVyXAm438kZwMLaH516',
  '2b': '$2b$04$BbcdefghijklmnopqrstuukZlgukjhk6wtzL5UKtnUBGeEQ27iwmO',
  '2y': '$2y$05$CbcdefghijklmnopqrstuuMEEYDSmmxICHtB26TUXpqvaeO.YF2Ty',
  phc: '$scrypt$ln=10,r=8,p=1$8PHy8/T19vf4+fr7/P3+/w$G0pRJkZm1BiJFN9+llJOEgSrvouUioTsT8RgHlKjLyI',
  'phc-with-n':
    '$scrypt$n=512,r=4,p=2$8PHy8/T19vf4+fr7/P3+/w$ohS6i/EMPJQ+YF/64y5EhFIhvbIDGlNshbEHXJgB0r+R/42pCKxlpuMBWUcNlIs3Tdk1us93bjiu4/0iyIQhGg',
}
export const OLD_HASH = HASHES['2b']
export const NEWER_HASH = '$2b$04$DbcdefghijklmnopqrstuuBHi2ULrE.0BA8wf8S2twnNWbVS3VADm'

/** A verified user of another system, whose id is their name. */
export const userNamed = (id: string, more: object = {}) => ({
  id,
  email: `${id}@example.com`,
  emailVerified: true,
  passwordHash: OLD_HASH,
  ...more,
})

export function saved(text: string | Buffer, name = 'users.txt'): string {
  const path = join(scratchDir(), name)
  writeFileSync(path, text)
  return path
}

/** Imports the users as NDJSON, so that the first is in line 1. */
export function importUsers(app: { url: string }, users: object[], ...flags: string[]) {
  const text = users.map((user) => `${JSON.stringify(user)}\n`).join('')
  return account(app, 'import', saved(text), ...flags)
}

export async function shown(app: { url: string }, user: string): Promise<unknown> {
  return JSON.parse((await account(app, 'show', user, '--json')).stdout)
}
