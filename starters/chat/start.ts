// For development: builds the page whenever it changes, and runs the node that serves it.
import { context } from 'esbuild'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createTransport } from 'nodemailer'
import { PAGE } from './build.ts'
import { serve, writeTokenFile } from './hosting.ts'
import { createChat, type SendMail } from './node.ts'

const page = await context(PAGE)
await page.rebuild()
await page.watch()

/** Returns the secret in a file. The first start makes it. */
function secretIn(path: string): string {
  if (!existsSync(path)) writeFileSync(path, randomBytes(32).toString('hex'), { mode: 0o600 })
  return readFileSync(path, 'utf8')
}

mkdirSync('data', { recursive: true, mode: 0o700 })
const tokenFile = 'data/tokens.json'
writeTokenFile(tokenFile, {}, secretIn('data/operator.token'))

const { PORT = '8800', SMTP_URL, MAIL_FROM = 'chat@localhost' } = process.env
const smtp = SMTP_URL && createTransport(SMTP_URL, { from: MAIL_FROM })
const send: SendMail = async (mail) =>
  smtp ? smtp.sendMail(mail) : console.log(`\nMail to ${mail.to}\n${mail.text}`)

const node = await createChat(
  // An open browser would take a reset of the data for a loss, which pauses actions.
  { data: 'data/node', port: Number(PORT), tokenFile, app: 'dist', pauseActions: false },
  {
    baseURL: `http://127.0.0.1:${PORT}`,
    trustedOrigins: [`http://localhost:${PORT}`],
    secret: secretIn('data/secret'),
  },
  send,
)
await serve(node)

console.log(`Chat:      ${node.url}
Dashboard: ${node.url}/_skerry/dashboard/ (the token is in data/operator.token)`)
if (!smtp) console.log('Mails are printed here. To send them instead, set SMTP_URL.')
