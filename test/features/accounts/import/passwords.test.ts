import { createHook } from 'node:async_hooks'
import { hashPassword } from 'better-auth/crypto'
import { expect, test } from 'vitest'
import { parseHash } from '../../../../src/features/accounts/server/import/hashes.ts'
import { HASH_SLOTS } from '../../../../src/server/tokens/hash-slots.ts'
import { containing } from '../../../server/logbook.ts'
import { type App, HASH_MARK, PASSWORD, signUp, startApp, Visitor } from '../scene.ts'
import { HASHES, importUsers, OLD, OLD_HASH, userNamed } from './scene.ts'

async function storedPassword({ auth }: App, id: string): Promise<unknown> {
  const { internalAdapter } = await auth.$context
  return (await internalAdapter.findAccounts(id))[0]?.password
}

/** Lists the hashes that start in Node's thread pool during `work`, and the most that run at once. */
async function watchHashes(work: () => Promise<unknown>) {
  const seen = { started: [] as string[], most: 0 }
  const running = new Set<number>()
  const hook = createHook({
    init(id, type) {
      const [kind] = /b?s?crypt(?=:|REQUEST)/i.exec(type) ?? []
      if (kind === undefined) return
      seen.started.push(kind.toLowerCase())
      seen.most = Math.max(seen.most, running.add(id).size)
    },
    before: (id) => void running.delete(id),
  }).enable()
  await work().finally(() => hook.disable())
  return seen
}

test('each kind of hash takes the old password only, and is replaced at the first sign-in', async () => {
  const app = await startApp()
  const hashes = Object.entries({ 'better-auth': await hashPassword(OLD), ...HASHES })
  const users = hashes.map(([name, passwordHash]) => userNamed(name, { passwordHash }))
  expect(await importUsers(app, users)).toMatchObject({ code: 0, stdout: containing('6 added') })
  for (const [name, hash] of hashes) {
    const visitor = new Visitor(app, name)
    expect([await visitor.tryPassword('wrong'), await visitor.tryPassword(hash)]).not.toContain(200)
    expect(await storedPassword(app, name)).toContain(hash)
    expect((await visitor.signIn(OLD)).id).toBe(name)
    expect(await storedPassword(app, name)).toContain(HASH_MARK)
    expect(await visitor.tryPassword(OLD)).toBe(200)
  }
})

test('each refusal computes the same hashes, until the last old one is replaced', async () => {
  const app = await startApp({ emailAndPassword: { enabled: true, password: {} } })
  await signUp(app, 'native')
  await importUsers(app, [
    userNamed('cost4'),
    userNamed('cost5', { passwordHash: HASHES['2y'] }),
    userNamed('phc', { passwordHash: HASHES.phc }),
    userNamed('none', { passwordHash: undefined }),
  ])
  // OLD matches the hashes that are computed in the place of the user's own.
  const refusalOf = async (name: string, password = 'wrong') => {
    const refuse = async () => expect(await new Visitor(app, name).tryPassword(password)).toBe(401)
    return (await watchHashes(refuse)).started
  }
  const all = ['scrypt', 'bcrypt', 'bcrypt', 'scrypt']
  for (const name of ['cost4', 'cost5', 'phc']) expect(await refusalOf(name), name).toEqual(all)
  for (const name of ['native', 'none', 'unknown'])
    expect(await refusalOf(name, OLD), name).toEqual(all)

  for (const name of ['cost4', 'cost5', 'phc']) await new Visitor(app, name).signIn(OLD)
  expect(await refusalOf('unknown')).toEqual(['scrypt'])
})

test("another user's password, in another scheme, signs nobody in", async () => {
  const app = await startApp()
  const passwordHash = OLD_HASH.replace('$04$', '$06$')
  await importUsers(app, [userNamed('ada'), userNamed('bob', { passwordHash })])
  expect(await new Visitor(app, 'bob').tryPassword(OLD)).toBe(401)
})

test('many attempts at once leave half of the thread pool free', async () => {
  const app = await startApp()
  await importUsers(app, [userNamed('ada')])
  const { password } = await app.auth.$context
  const attempts = Array.from({ length: 6 * HASH_SLOTS }, () => PASSWORD)
  const { started, most } = await watchHashes(() => Promise.all(attempts.map(password.hash)))
  expect([started.length, most]).toEqual([attempts.length, HASH_SLOTS])
})

test('a password that is changed while the old hash is checked stays', async () => {
  const checking = Promise.withResolvers<void>()
  const changed = Promise.withResolvers<void>()
  async function hash(text: string): Promise<string> {
    checking.resolve()
    await changed.promise
    return `#${text}`
  }
  const app = await startApp({ emailAndPassword: { enabled: true, password: { hash } } })
  await importUsers(app, [userNamed('ada')])
  const signingIn = new Visitor(app, 'ada').tryPassword(OLD)
  await checking.promise
  await (await app.auth.$context).internalAdapter.updatePassword('ada', '#reset')
  changed.resolve()
  await signingIn
  expect(await storedPassword(app, 'ada')).toBe('#reset')
})

test('a ninth kind of hash is refused', async () => {
  const app = await startApp()
  const withCost = (cost: number) =>
    userNamed(`u${cost}`, { passwordHash: OLD_HASH.replace('04', `${cost}`.padStart(2, '0')) })
  await importUsers(app, [4, 5, 6, 7].map(withCost))
  const { stdout, stderr } = await importUsers(app, [8, 9, 10, 11, 12].map(withCost))
  expect(stdout).toContain('4 added')
  expect(stderr).toContain('line 5: its bcrypt with cost 12 would slow all sign-ins')
})

const phc = (cost: string, key = 'A'.repeat(43)) => `$scrypt$${cost}$c2FsdA$${key}`

test.each([
  [OLD_HASH.replace('04', '15'), 'cost is 15'],
  [OLD_HASH.replace('04', '03'), 'cost is 3'],
  [OLD_HASH.slice(0, -1), 'incomplete'],
  [OLD_HASH.replace('2b', '2x'), 'not a bcrypt or scrypt hash'],
  ['$argon2id$v=19$m=65536,t=3,p=4$c2FsdA$c2FsdA', 'not a bcrypt or scrypt hash'],
  [phc('ln=18,r=8,p=1'), 'too costly'],
  [phc('ln=9999,r=8,p=1'), 'too costly'],
  [phc('ln=1,r=8,p=60000'), 'too costly'],
  [phc('ln=1,r=60000,p=1'), 'too costly'],
  [phc('ln=16,r=1,p=1'), 'malformed'],
  [phc('n=1000,r=8,p=1'), 'malformed'],
  [phc('ln=0,r=8,p=1'), 'malformed'],
  [phc('ln=4,r=0,p=1'), 'malformed'],
  [phc('ln=4,r=8,p=0'), 'malformed'],
  [phc('ln=4,r=8,p=1', ''), 'malformed'],
  [phc('ln=4,r=8,p=1', 'A'.repeat(500)), 'more than 512'],
])('the hash %s is refused', (hash, why) => {
  expect(parseHash(hash)).toEqual(containing(why))
})
