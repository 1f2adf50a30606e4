import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { Watcher } from '../../src/sim/watcher.ts'
import { Client } from './client.ts'
import { runningNode } from './running.ts'

test.each(['identity', 'gzip', 'br'])(
  'a list that is too long for the memory comes whole and in order (%s)',
  async (encoding) => {
    const node = await runningNode()
    const { text } = node.state
    const large = JSON.stringify('x'.repeat(1024 * 1024))
    const paths = Array.from({ length: 18 }, (_, i) => `photos/${i}`)
    for (const path of paths) await text.set(path, large)
    const response = await fetch(`${node.url}/photos/*`, {
      headers: { 'accept-encoding': encoding },
    })
    const listed = (await response.json()) as { path: string; data: string }[]
    expect(response.headers.get('content-encoding')).toBe(encoding === 'identity' ? null : encoding)
    expect(listed.map(({ path }) => path)).toEqual(paths.reverse())
    expect(listed.every(({ data }) => data.length === 1024 * 1024)).toBe(true)
  },
)

test('a long list reaches subscribers whole, and what is written and answered meanwhile follows it', async () => {
  const { url, state } = await runningNode()
  const data = JSON.stringify('x'.repeat(30_000))
  for (let at = 0; at < 100; at++) await state.text.set(`photos/${at}`, data)
  const socket = new WebSocket(`${url.replace('http', 'ws')}/_skerry/live?protocol=2`)
  onTestFinished(() => socket.terminate())
  const [list, answers]: [Watcher, string[]] = [new Watcher(), []]
  socket.on('message', (message: Buffer) => {
    const [id, text] = message.toString().split('\n') as [string, string]
    if (id === '1' && text.startsWith('{"snapshot"')) list.frame({ text })
    else answers.push(id)
  })
  await once(socket, 'message')
  socket.send('{"id":1,"op":"watch","path":"photos/*"}')
  const { watcher } = await Client.open(url, 'photos/*')
  for (let at = 2; at < 30; at++) {
    socket.send(`{"id":${at},"op":"ping"}`)
    await state.text.set(`photos/${at}`, `${at}`)
  }
  const listed: unknown = await (await fetch(`${url}/photos/*`)).json()
  for (const each of [watcher, list]) await expect.poll(() => each.copy).toEqual(listed)
  await expect.poll(() => answers.length).toBe(30)
  // The whole once, and no more for having changed on its way.
  expect(watcher.texts.filter((text) => text.includes('"snapshot":true'))).toHaveLength(1)
})
