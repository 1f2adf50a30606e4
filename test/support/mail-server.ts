import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { SMTPServer } from 'smtp-server'
import { expect, onTestFinished } from 'vitest'
import { freePort } from './free-port.ts'

/** Resolves to the link of the next mail to an address. */
export type Mailbox = (address: string) => Promise<string>

/** Starts an SMTP server on loopback for one test. */
export async function startMailServer() {
  const mails: { to: string; link: string }[] = []
  const server = new SMTPServer({
    disabledCommands: ['AUTH', 'STARTTLS'],
    disableReverseLookup: true,
    onData: (stream, { envelope }, done) =>
      void text(stream).then((mail) => {
        const [link] = /https?:\S+/.exec(mail.replaceAll('=\r\n', '').replaceAll('=3D', '='))!
        mails.push({ to: envelope.rcptTo[0]!.address, link })
        done()
      }),
  })
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close())
  const mailbox: Mailbox = async (address) => {
    const next = () => mails.findIndex(({ to }) => to === address)
    await expect.poll(next, { timeout: 90_000 }).not.toBe(-1)
    return mails.splice(next(), 1)[0]!.link
  }
  return { url: `smtp://127.0.0.1:${port}`, mailbox }
}
