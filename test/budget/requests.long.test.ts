import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { skipWithoutAddress } from '../support/free-port.ts'
import { CappedNode, members, PATIENCE, scaled } from './node.ts'
import { many } from './shapes.ts'

const LARGE = JSON.stringify({ text: 'x'.repeat(9_900_000) })

/** A batch of so many small patches to one path. */
function patches(count: number, path: string): string {
  return JSON.stringify(
    Array.from({ length: count }, (_, n) => ({ op: 'patch', path, data: { [`n${n % 7}`]: n } })),
  )
}

test(
  'a batch of 1,000 small patches to an entry of 9.9 MB is refused before it needs the memory',
  PATIENCE,
  async () => {
    const node = await CappedNode.start()
    expect((await node.send('POST', 'large', LARGE)).status).toBe(200)
    const refused = await node.send('POST', '_skerry/batch', patches(1000, 'large'))
    expect(refused).toMatchObject({ status: 413, code: 'BATCH_TOO_HEAVY' })
    expect((await node.send('POST', '_skerry/batch', patches(2, 'large'))).status).toBe(200)
    expect(JSON.parse((await node.send('GET', 'large')).text)).toMatchObject({
      data: { n0: 0, n1: 1 },
    })
    // Patches that come at once, but not in a batch, only take longer.
    const alone = await Promise.all(
      Array.from({ length: 10 }, (_, n) => node.send('PATCH', 'large', `{"n":${n}}`)),
    )
    expect(alone.every(({ status }) => status === 200)).toBe(true)
    await node.assertAlive()
  },
)

test('patches of many fields, in a batch or not, are applied', PATIENCE, async () => {
  const node = await CappedNode.start()
  const forms = ['application/json', 'application/merge-patch+json', 'application/json-patch+json']
  expect((await node.send('POST', 'wide', members(99_000))).status).toBe(200)
  for (const type of forms) {
    const operation = { op: 'replace', path: '/m98000', value: 2 }
    const body = type.includes('json-patch') ? [operation] : { m98000: 2 }
    expect((await node.send('PATCH', 'wide', JSON.stringify(body), type)).status).toBe(200)
  }
  expect((await node.send('POST', '_skerry/batch', patches(10, 'wide'))).status).toBe(200)
  await node.assertAlive()
})

test(
  'a JSON Patch that fails deep in a long array is refused, and the node goes on',
  PATIENCE,
  async () => {
    const node = await CappedNode.start()
    const data = `${'['.repeat(64)}${'1,'.repeat(499_000)}1${']'.repeat(64)}`
    expect((await node.send('POST', 'deep', data)).status).toBe(200)
    const patch = JSON.stringify([{ op: 'remove', path: `${'/0'.repeat(63)}/499001` }])
    const answers = await Promise.all(
      Array.from({ length: 4 }, () =>
        node.send('PATCH', 'deep', patch, 'application/json-patch+json'),
      ),
    )
    expect(answers.map(({ code }) => code)).toEqual(Array(4).fill('PATCH_INVALID'))
    await node.assertAlive()
  },
)

test('a long text deep in an entry is not copied once for each level', PATIENCE, async () => {
  const node = await CappedNode.start({ filters: { unique: { schema: { uniqueItems: true } } } })
  const data = `${'[0,'.repeat(128)}"€${'x'.repeat(9_900_000)}"${']'.repeat(128)}`
  expect((await node.send('POST', 'unique', data)).status).toBe(200)
  expect((await node.send('POST', 'deep', data)).status).toBe(200)
  const patch = JSON.stringify([{ op: 'add', path: `${'/1'.repeat(63)}/-`, value: 1 }])
  expect((await node.send('PATCH', 'deep', patch, 'application/json-patch+json')).status).toBe(200)
  await node.assertAlive()
})

test('filters get entries of half a million short arrays within the heap', PATIENCE, async () => {
  const node = await CappedNode.start()
  const data = `[${many(3900, (at) => `${'['.repeat(127)}${at}${']'.repeat(127)}`)}]`
  const socket = await node.socket('filtered/*')
  const answers = await Promise.all([1, 2, 3].map((n) => node.send('POST', `filtered/${n}`, data)))
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200])
  expect((await node.send('GET', 'filtered/1')).status).toBe(200)
  socket.terminate()
})

test('a long patch of a name that an entry repeats very often is refused', PATIENCE, async () => {
  const node = await CappedNode.start()
  expect((await node.send('POST', 'a', `{${many(50_000, () => '"a":{}')}}`)).status).toBe(200)
  for (const type of ['application/json', 'application/merge-patch+json']) {
    for (const value of [members(50_000), `{"b":"${'x'.repeat(1_000_000)}"}`]) {
      expect((await node.send('PATCH', 'a', `{"a":${value}}`, type)).code).toBe('PATCH_INVALID')
    }
    expect((await node.send('PATCH', 'a', '{"a":{"b":1}}', type)).status).toBe(200)
  }
})

test.for<[string, number, (at: number) => string]>([
  [
    'long lists of values',
    2,
    (at: number) => `a/*\n{"where":{"n":{"in":[${many(1000, (n) => `${1000 * at + n}`)}]}}}`,
  ],
  ['plain paths', 150, (at: number) => `a/${at}`],
])(
  'watches of %s are refused before they exhaust the heap',
  PATIENCE,
  async ([, sockets, pathOf], context) => {
    await skipWithoutAddress(context, '127.0.0.2')
    const node = await CappedNode.scaled()
    let [answered, refused] = [0, 0]
    for (let opened = 0; opened < sockets && refused === 0;) {
      const socket = await node.socket()
      socket.on('message', (data: Buffer) => {
        const text = data.toString()
        if (text.includes('"snapshot"')) answered++
        if (text.includes('WATCH_TOO_LARGE')) refused++
      })
      for (let id = 0; id < 1000; id++) {
        socket.send(JSON.stringify({ id, op: 'watch', path: pathOf(1000 * opened + id) }))
      }
      await expect.poll(() => answered + refused, PATIENCE).toBe(1000 * ++opened)
    }
    expect([answered > scaled(100), refused > 0]).toEqual([true, true])
    const subscriber = new WebSocket(`${node.url.replace('http', 'ws')}/a/1`)
    expect((await once(subscriber, 'close'))[0]).toBe(1009)
    // Another address is another caller.
    const other = new WebSocket(`${node.url.replace('http', 'ws')}/a/1`, {
      localAddress: '127.0.0.2',
    })
    onTestFinished(() => other.terminate())
    expect(String((await once(other, 'message'))[0])).toContain('"snapshot"')
    expect((await node.send('POST', 'a/1', '{"n":1}')).status).toBe(200)
  },
)

test(
  'data with more fields, elements or levels than stated is refused at once',
  PATIENCE,
  async () => {
    const node = await CappedNode.start()
    const refused: [string, string][] = [
      ['fields', members(100_001)],
      ['elements', `[${'1,'.repeat(500_000)}1]`],
      ['levels', '['.repeat(5_000_000)],
      ['levels', `${'['.repeat(129)}${']'.repeat(129)}`],
    ]
    for (const [what, body] of refused) {
      const answer = await node.send('POST', 'a', body)
      expect(answer, what).toMatchObject({ status: 413, code: 'DATA_TOO_COMPLEX' })
      expect(answer.text).toContain(what)
    }
    expect((await node.send('POST', 'a', members(100_000))).status).toBe(200)
    expect((await node.send('POST', 'a', `${'['.repeat(128)}${']'.repeat(128)}`)).status).toBe(200)
  },
)

test(
  'a batch that repeats a delete by glob is refused before it needs the memory',
  PATIENCE,
  async () => {
    const node = await CappedNode.start({ entries: 5000 })
    const batch = (count: number) =>
      JSON.stringify(Array(count).fill({ op: 'delete', path: 'small/*' }))
    const refused = await node.send('POST', '_skerry/batch', batch(1000))
    expect(refused).toMatchObject({ status: 413, code: 'DELETE_TOO_LARGE' })
    expect((await node.send('POST', '_skerry/batch', batch(2))).text).toContain('"deleted":5000')
  },
)
