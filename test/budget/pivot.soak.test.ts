import { get } from 'node:http'
import { expect, test } from 'vitest'
import { directory } from '../server/directory.ts'
import { CappedNode, members, PATIENCE, type Plain, scaled } from './node.ts'
import { wide } from './shapes.ts'

/** A long entry. Its wide character doubles its memory, so that 20 of them exceed the heap. */
const LONG = `{"n":1,"text":"${wide(scaled(8_400_000))}"}`

const posted = (path: string, created: number, data: string): Plain => [
  'POST',
  `_pivot/pivot/${path}`,
  `{"created":${created},"data":${data}}`,
]

async function nodeOnDisk(keys: string[]): Promise<CappedNode> {
  return CappedNode.scaled({ memory: false, keys, data: await directory() })
}

test('short pivot writes over long entries stay within the heap', PATIENCE, async () => {
  const node = await nodeOnDisk(['long/*'])
  const paths = Array.from({ length: 20 }, (_, at) => `long/${at}`)
  for (const path of paths) await node.status('POST', path, LONG)
  for (const outdated of [
    (path: string) => posted(path, 1, '1'),
    (path: string): Plain => ['DELETE', `_pivot/pivot/${path}/1`],
  ]) {
    const statuses = paths.map((path) => node.status(...outdated(path)))
    expect(new Set(await Promise.all(statuses))).toEqual(new Set([200]))
  }
  expect((await node.send('GET', 'long/7')).text.includes(LONG)).toBe(true)
})

test(
  'followers that pull a long entry, alone or as a change, and read nothing do not fill the heap',
  PATIENCE,
  async () => {
    const node = await nodeOnDisk(['long/*', 'single'])
    const { place } = JSON.parse((await node.send('GET', '_pivot/activity/long')).text) as {
      place: string
    }
    for (const path of ['long/a', 'single']) await node.status('POST', path, LONG)
    for (const target of ['single', `long/*?since=${place}`]) {
      const unread = Array.from({ length: 30 }, () =>
        get(`${node.url}/_pivot/pivot/${target}`, { agent: false }, () => undefined).on(
          'error',
          () => undefined,
        ),
      )
      // Let the node read the followers' entries first. Each report reads one too, and queues behind them.
      for (let count = 0; count < 30; count++) await node.status('POST', '_skerry/applied/single')
      for (const request of unread) request.destroy()
      const { text } = await node.send('GET', `_pivot/pivot/${target}`)
      expect([text.startsWith('{'), text.includes(LONG)]).toEqual([true, true])
    }
  },
)

const DEEP = '['.repeat(4_000_000) + '1' + ']'.repeat(4_000_000)
const LIST = `[${'"\\"\\"\\"\\"\\"\\"",'.repeat(400_000)}1]`

test.for([
  ['beyond the limits of an entry', DEEP, DEEP.replace('1', ' 1.0')],
  [
    'in another order',
    `[[[{"a":${LIST},"b":${members(90_000)}}]]]`,
    `[[[{"b":${members(90_000)},"a":${LIST}}]]]`,
  ],
] as const)(
  'a long pivot write that comes again %s is recognised',
  PATIENCE,
  async ([, data, respelled]) => {
    const node = await CappedNode.start({ keys: ['long/*'] })
    expect(await node.status(...posted('long/a', 5, data))).toBe(200)
    const version = await node.versionOf('long/a')
    expect(await node.status(...posted('long/a', 5, respelled))).toBe(200)
    expect([version?.length, await node.versionOf('long/a')]).toEqual([24, version])
    await node.assertAlive()
  },
)
