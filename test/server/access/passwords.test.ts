import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { inspect } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { Remote } from '../../../src/cli/remote.ts'
import { messageOf, skerryError } from '../../../src/core/errors.ts'
import type { ServerOptions } from '../../../src/index.ts'
import { runningNode } from '../running.ts'

const OPTIONS: Readonly<Record<string, (address: string) => ServerOptions>> = {
  leader: (leader) => ({ leader }),
  peers: (peer) => ({ peers: [peer] }),
  registry: (registry) => ({ cluster: { registry } }),
  jwks: (jwks) => ({ jwt: { jwks, issuer: 'login', audience: 'skerry' } }),
}

/** A server that fails each request, with its address in each form that a user may type. */
async function failing() {
  const authorizations: unknown[] = []
  const server = createServer(({ headers }, response) => {
    authorizations.push(headers.authorization)
    response.writeHead(500, { connection: 'close' }).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const typed = ['http://ada:hunter2', 'http://ada:x/y#hunter2', 'ada:hunter2']
  return { addresses: typed.map((each) => `${each}@${host}`), authorizations }
}

test.each(['leader', 'peers', 'registry', 'jwks'])(
  'a password in %s is in no error, log or status',
  async (name) => {
    for (const address of (await failing()).addresses) {
      const shown: unknown[] = []
      const log = (about: object): void => void shown.push(about)
      const logger = { info: log, warn: log, error: log }
      const node = await runningNode({ ...OPTIONS[name]!(address), logger }).catch(
        (error: unknown) => log({ err: messageOf(error) }),
      )
      await expect.poll(() => inspect(shown)).toContain('err:')
      expect(inspect([shown, node?.status()], { depth: null })).not.toContain('hunter2')
    }
  },
)

test('a password in --url is in no error', async () => {
  for (const url of (await failing()).addresses) {
    const ask = async () => new Remote({ url }).ask('GET', '/a')
    const said = await ask().catch(messageOf)
    expect(said).toContain('…@127.0.0.1')
    expect(said).not.toContain('hunter2')
  }
})

test('signing keys are fetched with the user name and password in their URL', async () => {
  const { addresses, authorizations } = await failing()
  await runningNode(OPTIONS['jwks']!(addresses[0]!))
  await expect.poll(() => authorizations).toEqual([`Basic ${btoa('ada:hunter2')}`])
})

test('the usage of an address stays readable', () => {
  const usage = 'give redis://[user:password@]host:port'
  expect(skerryError('OPTION_INVALID', 'url', 'x', usage).message).toContain(usage)
})
