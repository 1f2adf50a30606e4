import { once } from 'node:events'
import { SMTPServer } from 'smtp-server'
import { onTestFinished } from 'vitest'
import { freePort } from './free-port.ts'

/** Starts an SMTP server that greets, and never answers a sender. `hangs` resolves once a mail waits for it. */
export async function hangingMailServer() {
  let onMailFrom!: () => void
  const hangs = new Promise<void>((resolve) => (onMailFrom = () => resolve()))
  const server = new SMTPServer({
    disabledCommands: ['AUTH', 'STARTTLS'],
    disableReverseLookup: true,
    // Its own timeout would end the hang.
    socketTimeout: 3_600_000,
    closeTimeout: 1,
    onMailFrom,
  })
  // A sender that gives up resets its connection.
  server.on('error', () => undefined)
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close())
  return { url: `smtp://127.0.0.1:${port}`, hangs }
}
