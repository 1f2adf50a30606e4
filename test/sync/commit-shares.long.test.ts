import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { VirtualEnv } from '../../src/testing/env.ts'
import { Commits, MAX_WAITING_OF_CALLER } from '../../src/sync/commit-levels/commits.ts'
import { directory } from '../server/directory.ts'
import { failure, runningNode } from '../server/running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`
const headersOf = (name: string) => ({ authorization: `Bearer ${tokenOf(name)}` })

test('one caller gets only a share of the slots for waiting writes, and releases them on disconnect', async () => {
  const commits = new Commits(new VirtualEnv(1), () => false)
  const places = Array.from({ length: MAX_WAITING_OF_CALLER }, () => commits.reserve('one'))
  expect(() => commits.reserve('one')).toThrow('writes of yours wait')
  commits.reserve('other')
  places[0]!()
  places[0]!()
  commits.reserve('one')
  expect(() => commits.reserve('one')).toThrow('writes of yours wait')
  const from = { caller: 'one', ended: new Set<() => void>() }
  const group = { nodes: ['a'], changes: new Map([['x', 1]]) }
  const waiting = commits.wait({ level: 'ALL', timeoutMs: 60_000, from }, [group])
  for (const end of from.ended) end()
  expect(await waiting).toMatchObject({ reached: false, missing: ['a'] })
  expect(from.ended.size).toBe(0)
})

test("a caller's writes that wait for a hung node use no slots of other callers, and none after it disconnects", async () => {
  // A node that takes connections and never says anything.
  const hanging = createServer().listen(0, '127.0.0.1')
  await once(hanging, 'listening')
  onTestFinished(() => void hanging.close())
  const dir = await directory()
  const tokens = ['shop1', 'shop2'].map((name) => {
    const permissions = [{ verbs: ['write'], paths: [`${name}/*`] }]
    return { name, token: tokenOf(name), rights: permissions }
  })
  await writeFile(`${dir}/tokens.json`, JSON.stringify({ tokens }))
  const warnings: string[] = []
  const silent = (): void => undefined
  const warn = (_about: object, message: string): void => void warnings.push(message)
  const { url } = await runningNode({
    ...{ memory: false, data: `${dir}/data`, tokenFile: `${dir}/tokens.json` },
    peers: [`http://127.0.0.1:${(hanging.address() as AddressInfo).port}`],
    logger: { error: silent, info: silent, warn },
  })
  const write = (shop: string) => {
    const target = `${url}/${shop}/till?commit=ALL&timeoutMs=20`
    return fetch(target, { method: 'POST', body: '1', headers: headersOf(shop) })
  }
  const sockets: WebSocket[] = []
  let refused = 0
  for (let n = 0; n < 11; n++) {
    const live = `${url.replace('http', 'ws')}/_skerry/live?protocol=2`
    const socket = new WebSocket(live, { headers: headersOf('shop1') })
    sockets.push(socket)
    socket.on('message', (data: Buffer) => {
      if (data.includes('CLIENT_COMMITS_TOO_MANY')) refused++
    })
    await once(socket, 'open')
    for (let id = 1; id <= 250; id++) {
      const asked = {
        id,
        op: 'set',
        path: `shop1/${id}`,
        data: n,
        commit: 'ALL',
        timeoutMs: 60_000,
      }
      socket.send(JSON.stringify(asked))
    }
  }
  await expect.poll(() => refused).toBe(250)
  expect(await failure(await write('shop1'))).toMatchObject({ status: 429 })
  expect((await write('shop2')).status).toBe(202)
  for (const socket of sockets) socket.terminate()
  await expect.poll(async () => (await write('shop1')).status).toBe(202)
  expect(warnings.filter((message) => message === 'a request was refused')).toEqual([])
})
