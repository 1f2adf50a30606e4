import { once } from 'node:events'
import { Agent, type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { runningNode } from './running.ts'

/** What Java's HttpClient adds to each request. */
const OFFER = {
  connection: 'Upgrade, HTTP2-Settings',
  upgrade: 'h2c',
  'http2-settings': 'AAMAAABk',
}

test('an offer of HTTP/2 is ignored, with any body, and the connection is kept', async () => {
  const node = await runningNode()
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  onTestFinished(() => agent.destroy())
  const sockets = new Set()
  async function ask(method: string, path: string, ...pieces: string[]) {
    const asked = request(node.url + path, { method, agent, headers: OFFER })
    // A single piece is sent with its length, and several are chunked.
    for (const piece of pieces.slice(0, -1)) asked.write(piece)
    const [answer] = (await once(asked.end(pieces.at(-1)), 'response')) as [IncomingMessage]
    sockets.add(answer.socket)
    return `${answer.statusCode} ${await text(answer)}`
  }
  const long = 'x'.repeat(300_000)
  expect(await ask('POST', '/a/1', '{"n":1}')).toBe('200 {"index":"1"}')
  expect(await ask('POST', '/a/2', '"', long, '"')).toBe('200 {"index":"2"}')
  expect(await ask('GET', '/a/1')).toMatch(/^200 .*"data":\{"n":1\}/)
  expect(await ask('GET', '/healthz')).toBe('200 {"status":"ok"}')
  expect([(await node.state.get('a/2'))?.data, sockets.size]).toEqual([long, 1])
})
