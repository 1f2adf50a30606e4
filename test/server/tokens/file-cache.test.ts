import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { editAccounts } from '../../../src/features/users/server/accounts/files.ts'
import { TokenFileCache } from '../../../src/server/tokens/file-cache.ts'
import type { TokenFile } from '../../../src/server/tokens/schema.ts'
import { checkEdit } from '../../../src/server/tokens/token-file.ts'
import { Tokens } from '../../../src/server/tokens/tokens.ts'
import { scratchDir } from '../../cli/command.ts'
import { account } from '../../features/users/fleet.ts'

const { password } = await account('ada')
const roles = { editor: [{ verbs: ['read'], paths: ['teams/{team}/**'] }] }
const userOf = (name: string) => ({ name, password, roles: ['editor:red'] })
const [ada, bob] = [userOf('ada'), userOf('bob')]

/** Counts the lookups of a role while one user joins a team, and the node reloads the file. */
async function lookupsAmong(length: number): Promise<number> {
  const [path, cache] = [`${scratchDir()}/tokens.json`, new TokenFileCache()]
  const people = Array.from({ length }, (_, n) => userOf(`user${n}`))
  writeFileSync(path, JSON.stringify({ roles, people }))
  const load = () => cache.parse(readFileSync(path, 'utf8'))
  const before = new Tokens(load())
  let lookups = 0
  Object.defineProperty(before.file.roles, 'editor', { get: () => (lookups++, roles.editor) })
  await editAccounts(
    path,
    (all) => all.change(all.people[0]!, { roles: ['editor:blue'] }),
    undefined,
    { cache },
  )
  const after = new Tokens(load(), before)
  // The same object shows that neither the edit nor the reload has parsed the file.
  expect(after.file.roles).toBe(before.file.roles)
  expect(after.people.get('user0')!.rights[0]!.paths).toEqual(['teams/blue/**'])
  expect(before.file.people).toEqual(people)
  return lookups
}

test('a change of one user checks no other against the roles', async () => {
  expect(await lookupsAmong(500)).toBe(await lookupsAmong(5))
})

function reloaded(change: object): [TokenFile, TokenFile] {
  const cache = new TokenFileCache()
  const parse = (more: object) =>
    cache.parse(JSON.stringify({ roles, people: [ada, bob], ...more }))
  return [parse({}), parse(change)]
}

test.each([
  [{ roles: {} }, "there is no role 'editor:red'"],
  [{ people: [{ ...ada, roles: ['boss'] }] }, "there is no role 'boss'"],
  [{ people: [{ ...ada, id: 'a/b' }] }, 'an id must not contain'],
  [{ people: [ada, { ...bob, roles: [] }] }, '/people/1/roles'],
  [{ people: [ada, ada] }, 'a user with that name already exists'],
  [{ people: [{ ...ada, id: 'bob' }, bob] }, "another user has the id 'bob'"],
])('a reload and an edit still refuse mistake %#', (change, message) => {
  expect(() => reloaded(change)).toThrow(message)
  const before = { roles, people: [ada, bob] } as TokenFile
  expect(() => checkEdit(before, { ...before, ...change })).toThrow(message)
})

test.each([
  { roles: { editor: [{ verbs: ['read'], paths: ['teams/{team}/public'] }] } },
  { people: [{ ...ada, roles: ['editor:red', 'editor:blue'] }] },
  { people: [{ ...ada, roles: ['editor:blue'] }] },
  { people: [{ ...ada, unlocks: 1, id: 'other' }] },
  { people: [{ ...ada, password: (await account('bob')).password }] },
  { people: [{ ...ada, at: ['north'] }, bob] },
])('a reload with change %#, or with its reversal, gives the users of a fresh start', (change) => {
  const [before, after] = reloaded(change)
  expect(new Tokens(after, new Tokens(before)).people).toEqual(new Tokens(after).people)
  expect(new Tokens(before, new Tokens(after)).people).toEqual(new Tokens(before).people)
})
