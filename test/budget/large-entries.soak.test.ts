import { expect, test } from 'vitest'
import { directory } from '../server/directory.ts'
import { CappedNode, type CappedOptions, PATIENCE, scaled } from './node.ts'
import { wide } from './shapes.ts'

const entryOf = (characters: number) => `{"n":0,"text":"${wide(scaled(characters))}"}`

const times = <T>(count: number, make: (at: number) => T) =>
  Array.from({ length: count }, (_, at) => make(at))

/** Sends the writes of an offline client in one message, and resolves to their outcomes. */
async function deliver(node: CappedNode, writes: [kind: string, path: string, data: string][]) {
  const now = BigInt(Date.now()) * 1_000_000n
  const items = writes.map(
    ([kind, path, data], at) =>
      `{"kind":"${kind}","path":"${path}","stamp":${now + BigInt(at)},"data":${data}}`,
  )
  const client = 'a'.repeat(32)
  const answer = await node.tell(
    `{"id":1,"op":"deliver","client":"${client}","data":[${items.join()}]}`,
  )
  return answer.match(/"written"|SKERRY_\w+|^\d{4}/g)
}

async function start(options: CappedOptions = {}) {
  return CappedNode.scaled({ memory: false, data: await directory(), ...options })
}

test(
  'offline patches are all stored, though their entries together exceed the limit of one step',
  PATIENCE,
  async () => {
    const node = await start()
    for (let at = 0; at < 10; at++) await node.send('POST', `box/${at}`, entryOf(5_000_000))
    const writes = times(10, (at) => ['patch', `box/${at}`, '{"n":1}'])
    expect(await deliver(node, writes as never)).toEqual(times(10, () => '"written"'))
    expect((await node.send('GET', 'box/*?where=n:eq:1&count')).text).toContain('"count":10')
  },
)

test('many small requests for large entries at once stay within the heap', PATIENCE, async () => {
  const node = await start({ keys: ['box/*'] })
  for (let at = 0; at < 2; at++) await node.send('POST', `box/${at}`, entryOf(9_000_000))
  for (const target of ['?api=keys', '_skerry/rollout/box/#', '_skerry/export?key=box/#']) {
    const asked = times(16, (at) => node.status('GET', target.replace('#', `${at % 2}`)))
    expect(new Set(await Promise.all(asked)), target).toEqual(new Set([200]))
  }
})

test('a burst of watches of large entries stays within the heap', PATIENCE, async () => {
  const node = await start()
  for (let at = 0; at < 16; at++) await node.send('POST', `box/${at}`, entryOf(9_000_000))
  const socket = await node.socket()
  const served = new Set<number>()
  socket.on('message', (data: Buffer) => {
    const head = data.toString('latin1', 0, 200)
    if (/"snapshot":true|WATCH_TOO_LARGE/.test(head)) served.add(parseInt(head))
  })
  for (let id = 1; id <= 16; id++) socket.send(`{"id":${id},"op":"watch","path":"box/${id - 1}"}`)
  await expect.poll(() => served.size, { timeout: 120_000 }).toBe(16)
  await node.assertAlive()
})

test('entries expire though together they exceed the limit of one step', PATIENCE, async () => {
  const node = await start({ filters: { 'box/*': { limit: { count: 10 } } } })
  for (let at = 0; at < 10; at++) await node.send('POST', `box/${at}`, entryOf(5_000_000))
  const small = times(10, (at) => ({ op: 'set', path: `box/small${at}`, data: { n: 1 } }))
  await node.send('POST', '_skerry/batch', JSON.stringify(small))
  const first = async () => (await node.send('HEAD', 'box/9')).status
  await expect.poll(first).toBe(404)
  expect((await node.send('GET', '?api=keys')).text).not.toMatch(/box\/\d/)
})

test('the changes of deleted large entries stay within the heap', PATIENCE, async () => {
  const options = { memory: false, data: await directory(), history: { 'box/*': 1 } }
  const node = await CappedNode.scaled(options)
  for (let at = 0; at < 16; at++) {
    await node.send('POST', `box/${at}`, entryOf(9_000_000))
    await node.send('DELETE', `box/${at}`)
  }
  expect(await node.status('GET', '_skerry/changes')).toBe(200)
  await node.assertAlive()
})
