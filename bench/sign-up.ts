// What a sign-up costs among many users, and their memory: npm run bench -- sign-up
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { organization } from 'better-auth/plugins/organization'
import { addAccounts } from '../src/better-auth.ts'
import { recordOf } from '../src/features/accounts/server/database/tables.ts'
import { createServer } from '../src/index.ts'

const ROUNDS = 100
const BATCH = 500

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void
const cpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000
const newId = () => randomUUID().replaceAll('-', '')

function heapMb(): number {
  collect()
  return process.memoryUsage().heapUsed / 1e6
}

/** The records of a team of five, each with a password and a session. */
function teamRecords() {
  const [createdAt, organizationId] = [new Date().toISOString(), newId()]
  const record = (model: string, fields: object, id = newId()) =>
    recordOf(model, id, { id, createdAt, updatedAt: createdAt, ...fields })
  const browser = {
    expiresAt: '2999-01-01T00:00:00.000Z',
    ipAddress: '192.0.2.1',
    userAgent: 'x'.repeat(120),
  }
  return Array.from({ length: 5 }, newId)
    .flatMap((userId) => [
      record(
        'user',
        { name: 'Ada Lovelace', email: `${userId}@example.com`, emailVerified: true },
        userId,
      ),
      record('account', {
        userId,
        accountId: userId,
        providerId: 'credential',
        password: newId().repeat(5),
      }),
      record('session', { userId, token: newId(), ...browser }),
      record('member', { userId, organizationId, role: 'member' }),
    ])
    .concat(record('organization', { name: 'North', slug: newId() }, organizationId))
}

async function measure(users: number): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const tokenFile = join(dir, 'roles.json')
  writeFileSync(tokenFile, '{ "roles": {} }', { mode: 0o600 })
  const node = await createServer({ port: 0, data: join(dir, 'data'), tokenFile })
  for (let added = 0; added < users; added += BATCH)
    await node.store.saveNotes(Array.from({ length: BATCH / 5 }, teamRecords).flat())
  const [emptyMb, openedMs] = [heapMb(), cpuMs()]
  let token = ''
  const { api } = await addAccounts(node, {
    ...{ baseURL: node.url, secret: newId() + newId(), maxUsers: 2 * users },
    // The real hash would hide all other work.
    emailAndPassword: {
      enabled: true,
      password: { hash: async (text) => text, verify: async () => true },
    },
    emailVerification: { sendVerificationEmail: async (mail) => void (token = mail.token) },
    plugins: [organization()],
  })
  const startMs = cpuMs() - openedMs
  const cookiesOf = ({ headers }: Response) => ({
    cookie: headers
      .getSetCookie()
      .map((line) => line.split(';')[0])
      .join('; '),
  })
  const signUp = async () => {
    const body = { name: 'Bob', email: `${newId()}@example.com`, password: newId() }
    const headers = cookiesOf(await api.signUpEmail({ body, asResponse: true }))
    await api.verifyEmail({ query: { token }, request: new Request(node.url, { headers }) })
    return (await api.signInEmail({ body })).user.id
  }
  // The first look-ups build the indexes.
  await api.createOrganization({ body: { userId: await signUp(), name: 'South', slug: 'south' } })
  const [usedMb, beganMs] = [heapMb() - emptyMb, cpuMs()]
  for (let round = 0; round < ROUNDS; round++) await signUp()
  const eachMs = (cpuMs() - beganMs) / ROUNDS
  await node.close()
  rmSync(dir, { recursive: true })
  return `| ${users} | ${eachMs.toFixed(1)} | ${startMs.toFixed(0)} | ${usedMb.toFixed(0)} |`
}

for (let warmUps = 0; warmUps < 3; warmUps++) await measure(BATCH)
console.log('| Users | Sign up, verify and sign in, CPU ms | Start, CPU ms | Heap, MB |')
for (const users of [1000, 10_000, 100_000]) console.log(await measure(users))
