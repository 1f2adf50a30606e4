import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createServer, type Server, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { releasedBuild } from '../../released/builds.ts'

const token = 'shop1-0123456789abcdef'
const keys = ['sales/*', 'wages/*']

test.each(['leads', 'follows'])(
  'release 0.9.0 %s by a token, for what that covers',
  async (role) => {
    const released = await releasedBuild('c1dcbf44')
    const [leading, following] =
      role === 'leads' ? [released, { createServer }] : [{ createServer }, released]
    const dir = scratchDir()
    const permissions = [
      { verbs: ['read', 'write', 'delete'], paths: ['sales/*'] },
      { verbs: ['admin'], paths: ['link'] },
    ]
    const [tokenFile, peerTokenFile] = [join(dir, 'tokens.json'), join(dir, 'token')]
    writeFileSync(
      tokenFile,
      JSON.stringify({ tokens: [{ name: 'shop1', token, rights: permissions }] }),
    )
    writeFileSync(peerTokenFile, token)
    const start = async (
      node: Pick<typeof released, 'createServer'>,
      options: ServerOptions,
    ): Promise<Server> => {
      const server = await node.createServer({ port: 0, memory: true, keys, ...options })
      onTestFinished(() => server.close())
      await server.listen()
      return server
    }
    const office = await start(leading, { tokenFile })
    const shop = await start(following, { peerTokenFile, leader: office.url })
    await office.state.set('wages/1', 1)
    await office.state.set('sales/1', 1)
    await shop.state.set('sales/2', 2)
    await expect.poll(() => office.state.get('sales/2')).toMatchObject({ data: 2 })
    await expect.poll(() => shop.state.get('sales/1')).toMatchObject({ data: 1 })
    expect(await shop.state.get('wages/1')).toBeNull()
  },
)
