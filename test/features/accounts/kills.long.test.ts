import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { root } from '../../repo/sources.ts'
import { PASSWORD, SECRET, signUp, startApp, tokenFileWith, Visitor } from './scene.ts'

/** Makes one call, and kills itself at a step: in the middle of the transaction, or after its commit. */
const PROGRAM = `
import { organization } from 'better-auth/plugins/organization'
import { createServer } from 'skerry'
import { addAccounts } from 'skerry/better-auth'
const { server, secret, step, call, body, cookie } = JSON.parse(process.argv[1])
const at = (name) => async () => void (name === step && process.kill(process.pid, 'SIGKILL'))
const node = await createServer(server)
const auth = await addAccounts(node, {
  baseURL: node.url,
  secret,
  emailAndPassword: { enabled: true },
  emailVerification: { sendVerificationEmail: at('after') },
  user: { deleteUser: { enabled: true } },
  plugins: [organization()],
  databaseHooks: { account: { create: { before: at('within') }, delete: { before: at('within') } } },
  onDeleted: { user: (id, { deleteTree }) => deleteTree('users/' + id + '/a').then(at('after')) },
})
await node.listen()
await auth.api[call]({ body, headers: { cookie } })
`

async function killedIn(data: string, order: object): Promise<void> {
  const server = { port: 0, data, tokenFile: tokenFileWith() }
  const args = [
    '--input-type=module',
    '-e',
    PROGRAM,
    JSON.stringify({ server, secret: SECRET, ...order }),
  ]
  const child = spawn(process.execPath, args, { cwd: root, stdio: 'inherit' })
  onTestFinished(() => void child.kill())
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
}

test.each([
  ['within', 0],
  ['after', 2],
])(
  'a kill %s the transaction of a sign-up leaves %i rows, and the user can go on',
  async (step, rows) => {
    const data = scratchDir()
    const body = { name: 'Ada', email: 'ada@example.com', password: PASSWORD }
    await killedIn(data, { step, call: 'signUpEmail', body })
    const app = await startApp({}, { data })
    expect(await app.node.store.notes('accounts/')).toHaveLength(rows)
    const ada = new Visitor(app, 'ada')
    await ada.register()
    const { token } = await ada.openLink()
    if (rows > 0) await ada.must('reset-password', { token, newPassword: PASSWORD })
    await ada.signIn()
  },
)

test('a kill in a deletion leaves the whole account, or none and then none of its data', async () => {
  const data = scratchDir()
  let app = await startApp({}, { data })
  const ada = await signUp(app, 'ada')
  const plan = `trips/${await ada.newTrip('north')}/plan`
  for (const path of [plan, `users/${ada.id}/a`, `users/${ada.id}/b/c`]) await ada.write(path)
  const cookie = Array.from(ada.cookies, (pair) => pair.join('=')).join('; ')
  const restartAfter = async (step: string) => {
    await app.node.close()
    await killedIn(data, { step, call: 'deleteUser', body: {}, cookie })
    app = ada.app = await startApp({}, { data })
  }
  await restartAfter('within')
  expect([await ada.write(plan), await ada.tryPassword()]).toEqual([200, 200])
  expect(await app.node.state.keys()).toHaveLength(3)
  await restartAfter('after')
  expect([await ada.write(plan), await ada.tryPassword()]).toEqual(['account-deleted', 401])
  await expect.poll(() => app.node.state.keys()).toEqual([])
  const left = await app.node.store.notes('accounts/')
  expect(left.map(({ name }) => name.split('/')[1])).toEqual(['deleted', 'deleted'])
})
