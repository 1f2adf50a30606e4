import { describe, expect, test } from 'vitest'
import { ThinLine } from '../sim/thin-line.ts'
import type { SyncOptions } from '../../src/sync/options.ts'

const PATH = 'prices/bad'
const INVALID = `{"text":"${'cut off '.repeat(50)}`

type Side = 'office' | 'shop'

/** The store takes any text, as that of a faulty peer would. */
const write = (line: ThinLine, side: Side, path: string, data: string) =>
  line.store(side).write([{ path, decide: () => data }])

async function expectRefused(line: ThinLine, side: Side, kept?: string): Promise<void> {
  await line.world.run(30_000)
  expect((await line.store(side).read(PATH))?.data).toBe(kept)
  expect((await line.store(side).read('prices/good'))?.data).toBe('1')
  const [link] = line.sync(side).status().links
  expect(link?.refused.named).toContainEqual({ path: PATH, why: 'its data is not JSON' })
}

async function unlinked(shop: Partial<SyncOptions>, office: Partial<SyncOptions>) {
  const line = new ThinLine()
  await line.start('office', office)
  line.network.block('shop', 'office')
  await line.start('shop', shop)
  return line
}

describe.each<[string, Partial<SyncOptions>]>([
  ['plain', { compress: 'never' }],
  ['compressed', { compress: 'always' }],
  ['in parts', { partsFrom: 100 }],
])('data that is not JSON, sent %s, is refused', (_form, options) => {
  test.each([
    ['in the stream', []],
    ['ahead of a backlog', ['prices/*']],
  ])('%s', async (_way, first) => {
    const line = await ThinLine.linked({ ...options, first }, options)
    await line.write('office', 'sales', 300)
    await write(line, 'office', PATH, INVALID)
    await write(line, 'office', 'prices/good', '1')
    await expectRefused(line, 'shop')
  })

  test.each([
    ['in a full copy', 'office', 'shop', 0],
    ['in the answer of a repair', 'office', 'shop', 1],
    ['in the push of a repair', 'shop', 'office', 0],
  ] as const)('%s', async (_way, from, to, ownSales) => {
    const line = await unlinked(options, options)
    await line.write('shop', 'sales', ownSales)
    await write(line, from, PATH, INVALID)
    await write(line, from, 'prices/good', '1')
    line.network.unblock('shop', 'office')
    await expectRefused(line, to)
  })

  test("when it is the leader's older version of an entry under a pulled pattern", async () => {
    const pulled = { keys: ['prices/*'], directions: new Map([['prices/*', 'pull' as const]]) }
    const line = await unlinked({ ...options, ...pulled }, options)
    await write(line, 'office', PATH, INVALID)
    await write(line, 'office', 'prices/good', '1')
    await line.world.run(1000)
    await write(line, 'shop', PATH, '2')
    line.network.unblock('shop', 'office')
    await expectRefused(line, 'shop', '2')
  })
})
