import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Webhook } from 'standardwebhooks'
import { onTestFinished } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { brief, type Payload } from './payload.ts'

export const newSecret = () => `whsec_${randomBytes(32).toString('base64')}`

export function fileWith(content: string | Buffer): string {
  const file = join(scratchDir(), 'file')
  writeFileSync(file, content)
  return file
}

export const accept = (response: ServerResponse): unknown => response.end()
export const refuse = (response: ServerResponse): unknown =>
  response.writeHead(503).end(response.req.url)

/** An HTTP receiver on loopback, with the options of a webhook that sends `a/*` to it. */
export async function receiver() {
  const requests: { body: string; headers: Record<string, string>; isAccepted: boolean }[] = []
  const server = createServer((request, response) => {
    void text(request).then(
      (body) => {
        const headers = request.headers as Record<string, string>
        requests.push({ body, headers, isAccepted: self.respond === accept })
        self.respond(response)
      },
      () => response.destroy(),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const secret = newSecret()
  const self = {
    ...{ requests, host, secret, respond: accept },
    hook: { path: 'a/*', url: `http://${host}/in/private-key`, secretFile: fileWith(secret) },
    /** The accepted changes, each verified by the standard's own library. */
    accepted: () =>
      requests
        .filter(({ isAccepted }) => isAccepted)
        .map(({ body, headers }) => brief(new Webhook(secret).verify(body, headers) as Payload)),
  }
  return self
}
