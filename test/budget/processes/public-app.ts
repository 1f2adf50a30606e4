/** An app with sign-up and quotas in a process of its own, so that a test can limit its heap. */
import { once } from 'node:events'
import { organization } from 'better-auth/plugins/organization'
import { addAccounts } from '../../../src/better-auth.ts'
import { createServer } from '../../../src/index.ts'
import { silent } from '../../../src/server/log.ts'

/** What the test hears of each mail. */
export type Mail = [email: string, url: string]

const [port, tokenFile, data, secret] = process.argv.slice(2) as [string, string, string, string]
const node = await createServer({
  port: Number(port),
  data,
  tokenFile,
  logger: { ...silent, error: console.error },
  quota: { writesPerMinute: 300, bytesPerDay: 2e6, fileBytesPerDay: 5e6 },
  actions: {
    'users/*/fill/*': {
      run: (_read, _args, { parent }) =>
        Array.from({ length: 365 }, () => ({ op: 'push', path: `${parent}/days/*`, data: 1 })),
    },
  },
})

const send = async ({ user, url }: { user: { email: string }; url: string }) =>
  void process.send!([user.email, url] satisfies Mail)

/** Stands for a hash. That of a wrong password is announced like a mail, and lasts until the test sends a message. */
const released = once(process, 'message')
async function verify({ hash, password }: { hash: string; password: string }): Promise<boolean> {
  if (hash === password) return true
  process.send!(['hash', ''] satisfies Mail)
  await released
  return false
}

await addAccounts(node, {
  baseURL: `http://127.0.0.1:${port}`,
  secret,
  roles: ['user'],
  logger: { disabled: true },
  // A user may have any number of addresses, so the limits of an address must not be what protects the node.
  rateLimit: { customRules: { '/**': false } },
  emailAndPassword: {
    enabled: true,
    password: { hash: async (password) => password, verify },
    sendResetPassword: send,
  },
  emailVerification: { sendVerificationEmail: send },
  plugins: [organization()],
})
await node.listen()
process.on('disconnect', () => process.exit())
process.send!(['ready', ''] satisfies Mail)
