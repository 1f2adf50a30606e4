import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { HttpTransport } from '../../src/events/http/transport.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { runningNode } from '../server/running.ts'

function transport(): HttpTransport {
  const made = new HttpTransport()
  onTestFinished(() => made.close())
  return made
}

/** A peer that answers each request with the JSON of `answer`. */
async function peerThat(answer: (rows: unknown[]) => unknown) {
  const server = createServer((request, response) => {
    const body = request.method === 'GET' ? Promise.resolve([]) : json(request)
    void body.then((rows) => response.end(JSON.stringify(answer(rows as unknown[]))))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return { id: 'b', url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

test.each([
  [600, 1, [256, 256, 88]],
  [3, 2 ** 19, [2, 1]],
])('%d replicas of %d characters go in requests of %j', async (length, size, requests) => {
  const [sender, sizes] = [transport(), [] as number[]]
  const peer = await peerThat((rows) => sizes.push(rows.length) && rows.map(() => null))
  const replica = { key: 'k', text: '1'.repeat(size) }
  await Promise.all(Array.from({ length }, () => sender.put(peer, replica)))
  expect(sizes.sort((a, b) => b - a)).toEqual(requests)
})

test('a batch is encoded once for all its peers, and the next one anew', async () => {
  const sender = transport()
  const received: unknown[] = []
  const peer = await peerThat((rows) => received.push(...rows) && [null])
  const batch = [{ key: 'k', text: '1' }]
  const encode = vi.spyOn(batch, 'map')
  await Promise.all(['b', 'c'].map((id) => sender.putMany({ ...peer, id }, batch)))
  expect(encode).toHaveBeenCalledOnce()
  batch[0] = { key: 'l', text: '2' }
  await sender.putMany(peer, batch)
  expect(received.join(' ')).toBe('k,1 k,1 l,2')
})

test.each([
  [['SKERRY_EVENTS_CONFLICT'], { code: 'SKERRY_EVENTS_CONFLICT' }],
  [['SKERRY_EVENTS_EXPIRED'], { code: 'SKERRY_EVENTS_EXPIRED' }],
  [['full'], { message: 'the peer refused: "full"' }],
  [[null, null], { code: 'SKERRY_JSON_INVALID' }],
])('the answer %j refuses a replica', async (answer, error) => {
  const put = transport().put(await peerThat(() => answer), { key: 'k', text: '1' })
  await expect(put).rejects.toMatchObject(error)
})

test.each([
  { rows: [] },
  { rows: [['k', 1]], more: false },
  { rows: [[1, '1']], more: false },
  { more: false },
])('%j is refused as a page of replicas', async (page) => {
  const range = transport().range(await peerThat(() => page), { from: '', limit: 1 })
  await expect(range).rejects.toMatchObject({ code: 'SKERRY_JSON_INVALID' })
})

test('each part of a range reaches the node, which answers each replica by itself', async () => {
  const node = await runningNode({ events: { replicationFactor: 1, subject: 's' } })
  const [peer, sender, nowMs] = [{ id: 'b', url: node.url }, transport(), Date.now()]
  const texts = ['{"s":1}', 'no json', '{"s":\n2}', `"${'x'.repeat(1000)}"`, '{"s":1}']
  const replicas = texts.map((text, n) => ({ key: keyAt(nowMs + n), text }))
  const answers = await sender.putMany(peer, [...replicas, { key: 'bad', text: '1' }])
  expect(answers.map(Boolean)).toEqual([false, true, false, false, false, true])
  const page = (range: object) => sender.range(peer, { from: '', limit: 9, ...range })
  const [first, , third] = replicas.map(({ key }) => key)
  expect(await page({ limit: 1 })).toMatchObject({ rows: [[first, texts[0]]], more: true })
  expect((await page({ subject: '2' })).rows).toEqual([[third, '{"s": 2}']])
  expect(await page({ below: third, digests: true })).toMatchObject({
    rows: [[first, expect.stringMatching(/^[0-9a-f]+$/)]],
    log: { start: '', droppable: '' },
  })
  expect(await sender.get(peer, keyAt(0))).toBeUndefined()
  const latest = (await (await fetch(`${node.url}/_skerry/events/latest`)).json()) as unknown[]
  expect(latest[1]).toEqual({
    key: replicas[3]!.key,
    atMs: nowMs + 3,
    text: texts[3]!.slice(0, 1000),
  })
})
