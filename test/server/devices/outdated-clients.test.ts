import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { OUTDATED_LISTED_MS } from '../../../src/server/devices/outdated-clients.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { tokenFileWith, tokenOf } from '../../features/users/fleet.ts'
import { runningNode } from '../running.ts'

async function startNode() {
  const rights = [{ verbs: ['read'], paths: ['**'] }] as const
  const tokens = ['ada', 'bob'].map((name) => ({ name, token: tokenOf(name), rights }))
  const { path } = await tokenFileWith({ tokens })
  const env = new VirtualEnv()
  const node = await runningNode({ tokenFile: path, allowedOrigins: ['https://app.example'] }, env)
  const address = `${node.url}/_skerry/live`
  async function dial(query: string, user: string) {
    const socket = new WebSocket(address + query, ['bearer', tokenOf(user)])
    socket.on('error', () => undefined)
    const status = await Promise.race([
      once(socket, 'open').then(() => 101),
      once(socket, 'unexpected-response').then((event) => (event[1] as IncomingMessage).statusCode),
    ])
    socket.terminate()
    return status
  }
  const listFindings = () => node.status().fleet[0]!.findings?.map(({ says }) => says) ?? []
  return { node, env, address, dial, listFindings }
}

test.for([
  ['', 'ada', 426],
  ['', 'stranger', 426],
  ['?protocol=1', 'ada', 426],
  ['?protocol=two', 'ada', 426],
  ['?protocol=2', 'stranger', 401],
  ['?protocol=2', 'ada', 101],
  ['?protocol=3', 'ada', 101],
] as const)('the socket of clients with "%s" answers %s with %i', async ([query, user, status]) => {
  const { dial } = await startNode()
  expect(await dial(query, user)).toBe(status)
})

test('an old client that asks why its socket failed gets 426, whatever its token', async () => {
  const { address } = await startNode()
  for (const user of ['ada', 'stranger']) {
    const headers = { authorization: `Bearer ${tokenOf(user)}`, origin: 'https://app.example' }
    const answer = await fetch(address, { headers })
    expect(answer.status).toBe(426)
    expect(answer.headers.get('access-control-allow-origin')).toBe('https://app.example')
    expect(await answer.json()).toMatchObject({ code: 'SKERRY_CLIENT_OUTDATED' })
  }
})

test('the status counts each refused user once, until they update or stay away for a day', async () => {
  const { env, dial, listFindings } = await startNode()
  for (const user of ['ada', 'bob', 'ada', 'stranger']) await dial('', user)
  expect(listFindings()).toEqual([expect.stringMatching(/apps of 2 users .*: bob and ada\.$/)])
  await dial('?protocol=2', 'ada')
  expect(listFindings()).toEqual([expect.stringMatching(/apps of 1 user .*: bob\.$/)])
  env.advance(OUTDATED_LISTED_MS)
  expect(listFindings()).toEqual([])
})
