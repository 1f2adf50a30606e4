// Who may do what. The sample users are written once; after that, change them by `npx skerry person`.
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { defineRoles, hashPassword } from 'skerry'
import { model } from './page/tasks.ts'

export const roles = defineRoles(model, {
  // A user with the role `member:design` may use everything below `teams/design`.
  member: [{ verbs: ['read', 'write', 'delete'], paths: ['teams/{team}/**'] }],
  manager: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
})

export const users = {
  ada: ['member:design', 'member:support'],
  bob: ['member:design'],
  manager: ['manager'],
}

/** Writes the token file and the first passwords into a folder. */
export async function writeAccessFiles(folder: string): Promise<void> {
  const passwords: Record<string, string> = {}
  const people = []
  for (const [name, held] of Object.entries(users)) {
    passwords[name] = randomBytes(9).toString('base64url')
    people.push({ name, roles: held, password: await hashPassword(passwords[name]) })
  }
  const save = (name: string, text: string) =>
    writeFileSync(`${folder}/${name}`, text, { mode: 0o600 })
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  save('passwords.txt', people.map(({ name }) => `${name} ${passwords[name]}\n`).join(''))
  // The record of all ids ever used keeps a newcomer from inheriting a former user's data.
  save('tokens.json.state', JSON.stringify({ usedIds: Object.keys(users) }))
  save('tokens.json', JSON.stringify({ roles, people }, null, 2))
}
