// @module-tag pivot
import { expect, onTestFinished, test } from 'vitest'
import { RedisServer, whyNoRedis } from '../redis-server.ts'
import { directory } from '../server/directory.ts'
import { CappedNode, members, PATIENCE, type Plain } from './node.ts'

const posted = (path: string, created: number, data: string): Plain => [
  'POST',
  `_pivot/pivot/${path}`,
  `{"created":${created},"data":${data}}`,
]

test.for(['a disk', 'Redis'])(
  'on %s, short pivot writes over long entries stay within the heap',
  { ...PATIENCE, tags: ['redis'] },
  async (store, { skip }) => {
    if (store === 'Redis' && whyNoRedis()) skip(whyNoRedis())
    const redis = store === 'Redis' ? await RedisServer.start() : undefined
    onTestFinished(() => redis?.stop())
    const place = redis ? { redis: redis.url } : { data: await directory() }
    const node = await CappedNode.start({ memory: false, keys: ['long/*'], ...place })
    const paths = Array.from({ length: 20 }, (_, at) => `long/${at}`)
    // One wide character doubles the memory of a text.
    const long = `{"n":1,"text":"€${'x'.repeat(8_000_000)}"}`
    for (const path of paths) await node.status('POST', path, long)
    for (const outdated of [
      (path: string) => posted(path, 1, '1'),
      (path: string): Plain => ['DELETE', `_pivot/pivot/${path}/1`],
    ]) {
      const statuses = paths.map((path) => node.status(...outdated(path)))
      expect(new Set(await Promise.all(statuses))).toEqual(new Set([200]))
      await node.assertShared(outdated('')[0])
    }
    expect((await node.send('GET', 'long/7')).text.includes(long)).toBe(true)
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
  'a long pivot write that comes again %s is recognised in slices',
  PATIENCE,
  async ([, data, respelled]) => {
    const node = await CappedNode.start({ keys: ['long/*'] })
    const asSkerry = async (text: string) => {
      const [method, path, body] = posted('long/a', 5, text)
      const headers = { 'user-agent': 'skerry' }
      return (await fetch(`${node.url}/${path}`, { method, body: body!, headers })).status
    }
    expect(await asSkerry(data)).toBe(200)
    const version = await node.versionOf('long/a')
    expect(await node.status(...posted('long/a', 5, respelled))).toBe(200)
    expect([version?.length, await node.versionOf('long/a')]).toEqual([24, version])
    await node.assertShared('the repeated write')
  },
)
