// Runs the chat on a server, after `npm run build`. It never logs a link, since that opens an account.
import { createTransport } from 'nodemailer'
import { productionSettings, serve, setting } from './hosting.ts'
import { createChat } from './node.ts'

const secret = setting('AUTH_SECRET', 'a secret that you keep: openssl rand -hex 32', /^.{32,}$/)
const smtp = createTransport(
  {
    url: setting(
      'SMTP_URL',
      'your mail server, such as smtps://USER:PASSWORD@HOST',
      /^smtps?:\/\//,
    ),
    // By default, `skerry status` would learn of a mail server that hangs only after ten minutes.
    socketTimeout: 60_000,
  },
  { from: setting('MAIL_FROM', 'the address that sends the mails', /@/) },
)
// Otherwise all visitors would have the proxy's address, and share one rate limit.
const proxies = setting('TRUSTED_PROXY', 'the address of your proxy, such as 127.0.0.1')
const { url, options } = productionSettings()

const node = await createChat(
  { ...options, app: 'dist' },
  { baseURL: url, secret, trustedProxies: proxies.split(',').map((one) => one.trim()) },
  (mail) => smtp.sendMail(mail),
)
await serve(node)
options.logger.info(`listening on ${node.url}, for ${url}`)

// Users who are signed in can chat without a mail server, so its outage does not stop the node.
smtp.verify().catch((error: Error) => {
  options.logger.error(`nobody can sign up, since SMTP_URL does not work: ${error.message}`)
})
