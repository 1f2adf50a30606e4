import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { runningNode } from '../server/running.ts'

const LIMIT = 123_456

test.each([
  ['sales/1', LIMIT],
  ['_skerry/batch', LIMIT],
  ['_skerry/events', LIMIT],
  ['_skerry/cluster/join', LIMIT],
  ['_skerry/sign-in', 8192],
  ['_skerry/refresh', 8192],
  ['_skerry/cluster/distribute', 32 * 2 ** 20],
  ['_skerry/cluster/registry', 32 * 2 ** 20],
  ['_skerry/events/replicas/progress', 2 ** 20],
  ['_skerry/events/batch', '\\d+'],
  ['_skerry/events/replicas', '\\d+'],
])('the 413 of %s names its limit, and the option only if that sets it', async (route, limit) => {
  const { url } = await runningNode({ bodyLimitBytes: LIMIT, cluster: {}, events: {} })
  const headers = { 'content-type': 'application/json', 'content-length': 2 ** 30 }
  const sent = request(`${url}/${route}`, { method: 'POST', headers, agent: false }).end()
  const [answer] = (await once(sent, 'response')) as [IncomingMessage]
  const advice = limit === LIMIT ? " or raise 'bodyLimitBytes'" : ''
  expect(await text(answer)).toMatch(new RegExp(` ${limit} bytes; send less${advice}"`))
})
