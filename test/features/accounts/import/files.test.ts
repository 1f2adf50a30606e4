import { expect, test } from 'vitest'
import { type FileFlags, readUsers } from '../../../../src/cli/admin/account-import/users.ts'
import { runningNode } from '../../../server/running.ts'
import { account, failure } from '../commands.ts'
import { startApp, tokenFileWith, Visitor } from '../scene.ts'
import { importUsers, OLD_HASH, saved, userNamed } from './scene.ts'

const ADA = { email: 'ada@example.com', emailVerified: true, passwordHash: OLD_HASH }

async function usersIn(text: string | Buffer, flags: FileFlags = {}) {
  const { users, refusals } = await readUsers(saved(text), flags)
  return [...users.map(({ user }) => user), ...refusals]
}

test("Supabase's CSV gives bans, and leaves out deleted users and confirmed phones", async () => {
  const time = '2025-03-01 10:00:00.123+00'
  const text = [
    '\ufeffid,role,email,encrypted_password,email_confirmed_at,confirmed_at,banned_until,deleted_at',
    `u1,authenticated,ada@example.com,${OLD_HASH},${time},${time},${time},null`,
    `u2,authenticated,bob@example.com,,null,${time},2999-01-01 00:00:00+00,`,
    `u3,authenticated,cy@example.com,,,,,${time}`,
    'u4,authenticated,dee@example.com',
  ].join('\r\n')
  expect(await usersIn(text)).toMatchObject([
    { ...ADA, id: 'u1', suspended: false, teams: [] },
    { id: 'u2', emailVerified: false, passwordHash: undefined, suspended: true },
    { line: 5, why: 'it has 3 fields, and the header has 8' },
  ])
})

test("Auth0's NDJSON gives the ids of its tokens", async () => {
  const common = { email_verified: true, passwordHash: OLD_HASH, tenant: 't', connection: 'c' }
  const lines = [
    { _id: { $oid: '5dea' }, email: ADA.email, ...common },
    { _id: { $oid: '5deb' }, email: 'bob@example.com', alt_id: 'bob', ...common },
  ]
  expect(await usersIn(lines.map((line) => JSON.stringify(line)).join('\n'))).toMatchObject([
    { ...ADA, id: 'auth0|5dea' },
    { id: 'auth0|bob' },
  ])
})

test('the rows of a join are one user, also from a spreadsheet in another encoding', async () => {
  const row = `7;Zoë;Ada@example.com;${OLD_HASH};01.03.2025 10:00`
  const text = `ID;Name;E-Mail;password;email_verified_at;Teams\n${row};t1:owner\n${row};t2\n${row};t1:admin\n`
  const teams = [
    { id: 't1', role: 'owner,admin' },
    { id: 't2', role: 'member' },
  ]
  expect(await usersIn(Buffer.from(text, 'latin1'), { encoding: 'windows-1252' })).toMatchObject([
    { ...ADA, id: '7', name: 'Zoë', teams },
  ])
})

test('numeric ids keep their digits, and a rounded one is refused', async () => {
  const json = `[{"id":9007199254740993,"email":"${ADA.email}","password_digest":"${OLD_HASH}","teams":[{"id":9007199254740995}]},\n7]`
  expect(await usersIn(json, { verified: true })).toMatchObject([
    { ...ADA, id: '9007199254740993', teams: [{ id: '9007199254740995' }] },
    { line: 2, why: 'it is not an object' },
  ])
  expect(await usersIn('id,email\n9.0072E+15,ada@example.com')).toMatchObject([
    { why: expect.stringContaining('rounded') as string },
  ])
})

test.each([
  ['', 'the file is empty'],
  ['u1,ada@example.com\nu2,bob@example.com', 'CSV needs a header'],
  ['id,email,id\n1,ada@example.com,2', "two columns are named 'id'"],
  ['{"email":"ada@example.com"}\n{"email":', 'line 2 of'],
])('the file %j is refused whole', async (text, why) => {
  await expect(usersIn(text)).rejects.toThrow(why)
})

test("Firebase's JSON needs the project's parameters, and a repetition corrects wrong ones", async () => {
  // This is the example of github.com/firebase/scrypt.
  const config = (rounds: number) => `hash_config {
    algorithm: SCRYPT,
    base64_signer_key: jxspr8Ki0RYycVU8zykbdLGjFQ3McFUH0uiiTvC8pVMXAn210wjLNmdZJzxUECKbm0QsEmYUSDzZvpjeJ9WmXA==,
    base64_salt_separator: Bw==,
    rounds: ${rounds},
    mem_cost: 14,
  }`
  const user = {
    ...ADA,
    localId: 'kYi4',
    salt: '42xEC+ixf3L2lw==',
    passwordHash:
      'lSrfV15cpx95/sZS2W9c9Kp6i/LVgQNDNC/qzrCnh1SAyZvqmZqAjTdn3aoItz+VHjoZilo78198JAdRuid5lQ==',
  }
  const app = await startApp()
  const file = saved(JSON.stringify({ users: [user] }, null, 2))
  const importWith = (text: string) =>
    account(app, 'import', file, '--firebase-config', saved(text))
  expect((await account(app, 'import', file)).stderr).toContain('line 3: its hash has a separate')
  expect((await importWith('rounds: 8')).stderr).toContain('it lacks base64_signer_key')
  await importWith(config(2))
  const ada = new Visitor(app, 'ada')
  expect(await ada.tryPassword('user1password')).toBe(401)
  await importWith(config(8))
  expect((await ada.signIn('user1password')).id).toBe('kYi4')
})

test("the salt of Firebase's Admin SDK gets the advice that keeps the passwords", async () => {
  const user = { uid: 'u1', email: ADA.email, passwordHash: 'aGFzaA==', passwordSalt: 'c2FsdA==' }
  expect(await usersIn(JSON.stringify([user]))).toEqual([
    { line: 1, why: 'its hash has a separate salt; for Firebase, pass --firebase-config' },
  ])
})

test('a node without accounts says why it imports nothing', async () => {
  const plain = await runningNode({ tokenFile: tokenFileWith() })
  expect(await importUsers(plain, [userNamed('ada')])).toMatchObject(failure('has no accounts'))
})
