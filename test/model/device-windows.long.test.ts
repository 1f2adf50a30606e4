/** A device reads windows, pages and single messages of a growing chat, and answers from them offline. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Client, ClientError, ListQuery } from '../../src/client.ts'
import { connected } from '../client/connected.ts'
import { NOWHERE, tablet } from '../client/offline/tablet.ts'
import { later } from '../server/devices/recovery/scene.ts'
import { runningNode } from '../server/running.ts'
import { firstSeed, runCount } from '../support/tiers.ts'
import { LastingEngine } from '../client/offline/lasting.ts'

const GLOB = 'chat/*'

interface Read {
  readonly limit?: number
  readonly order?: 'asc' | 'desc'
  readonly isEven?: true
  /** The page below this message. */
  readonly below?: number
}

const READS: Read[] = [
  {},
  { isEven: true },
  ...[1, 3, 6].flatMap((limit): Read[] => [
    { limit },
    { limit, isEven: true },
    { limit, order: 'asc' },
    { limit, order: 'desc' },
    { limit, order: 'desc', below: 12 },
  ]),
]

function queryOf({ limit, order, isEven, below }: Read): ListQuery {
  const after = below ? { path: `chat/${below}`, created: 0n, data: { n: below } } : undefined
  return { limit, order, orderBy: order && 'n', where: isEven && { isEven }, after }
}

/** The node's answer at the time when it had this many messages. */
function modelAnswer({ limit, order, isEven, below = Infinity }: Read, length: number): number[] {
  const all = Array.from({ length }, (_, n) => n).filter((n) => n < below && !(isEven && n % 2))
  return (order === 'asc' ? all : all.reverse()).slice(0, limit)
}

/** Others post some messages, and then the device reads a list, or else the newest message. */
type Step = readonly [posts: number, read: Read | null, isWatch?: boolean]

function unlessOffline(error: ClientError): undefined {
  if (error.code !== 'SKERRY_OFFLINE') throw error
  return undefined
}

async function watchOnce(client: Client, read: Read): Promise<void> {
  const watch = client.watch(GLOB, queryOf(read))
  await expect.poll(() => watch.live, { interval: 2 }).toBe(true)
  watch.close()
}

/** Checks that each complete answer is one that the node once had, and returns those reads. */
async function play(steps: readonly Step[]): Promise<Read[]> {
  const [node, device] = [await runningNode(), tablet()]
  let client = await device.visit(node)
  let length = 0
  let hasLookedUp = false
  const lengthAtRead = new Map<Read | null, number>()
  for (const [posts, read, isWatch] of steps) {
    for (const end = length + posts; length < end; length++)
      await node.state.set(`chat/${length}`, { n: length, isEven: length % 2 === 0 })
    if (!read) await client.get(`chat/${length - 1}`)
    else await (isWatch ? watchOnce(client, read) : client.list(GLOB, queryOf(read)))
    lengthAtRead.set(read, length)
    const isCut = read !== null && modelAnswer(read, length).length === read.limit
    if (!isCut) hasLookedUp = !read || read.isEven === true || read.below !== undefined
  }
  client = await device.start()
  const complete: Read[] = []
  for (const read of READS) {
    const found = await client.list(GLOB, queryOf(read)).catch(unlessOffline)
    if (!found?.complete) continue
    complete.push(read)
    const history = Array.from({ length: length + 1 }, (_, n) => modelAnswer(read, n))
    expect(history.slice(lengthAtRead.get(read)), JSON.stringify(read)).toContainEqual(
      found.map(({ index }) => Number(index)),
    )
  }
  const total = await client.count(GLOB, { sum: 'n' }).catch(unlessOffline)
  if (total?.count && !hasLookedUp) expect(total.sum).toBe((total.count * (total.count - 1)) / 2)
  const last = steps.at(-1)![1]
  if (last) expect(complete).toContainEqual(last)
  await client.close()
  await node.close()
  return complete
}

test.each<[Read, number, Read | null, boolean]>([
  [{ limit: 6 }, 9, { limit: 3 }, false],
  [{ limit: 6 }, 2, { limit: 3 }, true],
  [{ limit: 3 }, 4, { limit: 6 }, true],
  [{}, 2, { limit: 3 }, true],
  [{}, 9, { limit: 3 }, false],
  [{}, 9, { limit: 3, order: 'desc', below: 12 }, false],
  [{}, 4, { isEven: true }, false],
  [{}, 2, null, false],
  [{}, 0, null, true],
])(
  'a list of %j, %i new messages and a read of %j leave complete: %s',
  async (first, posts, next, stays) => {
    const complete = await play([
      [7, first, true],
      [posts, next],
    ])
    expect(complete.map((read) => JSON.stringify(read)).includes(JSON.stringify(first))).toBe(stays)
  },
)

test('a complete list has no gap, nor has a count after windows and pages', async () => {
  const step = fc.tuple(fc.nat(6), fc.option(fc.constantFrom(...READS)), fc.boolean())
  await fc.assert(
    fc.property(
      fc.array(step, { minLength: 2, maxLength: 8 }),
      async (steps) => void (await play(steps)),
    ),
    { seed: firstSeed(), numRuns: runCount(3, { long: 30, soak: 300 }) },
  )
})

test.each(['get', 'where'])(
  'counts and empty reads still work after a new entry by %s',
  async (how) => {
    const [node, device] = [await runningNode(), tablet()]
    let client = await device.visit(node)
    await node.state.set('chat/0', { n: 0 })
    await client.list(GLOB)
    await node.state.set('chat/1', { n: 1 })
    await (how === 'get' ? client.get('chat/1') : client.list(GLOB, { where: { n: 1 } }))
    client = await device.start()
    expect((await client.count(GLOB)).count).toBe(2)
    expect(await client.get('chat/7')).toBeNull()
    expect(await client.list(GLOB, { where: { n: 7 } })).toHaveLength(0)
    expect((await client.list(GLOB)).complete).toBe(false)
  },
)

test('a window that reaches back only to an own write leaves a gap', async () => {
  const [node, device] = [await runningNode(), tablet()]
  let client = await device.visit(node)
  await node.state.set('chat/0', 0)
  await client.list(GLOB)
  await node.state.set('chat/1', 1)
  await later()
  await client.set('chat/2', 2)
  await client.sync.caughtUp()
  await node.state.set('chat/3', 3)
  await client.list(GLOB, { limit: 2 })
  client = await device.start()
  const found = await client.list(GLOB)
  expect([found.map(({ data }) => data), found.complete]).toEqual([[3, 2, 0], false])
})

test('another tab learns of the gap with the new entries', async () => {
  const [node, engines] = [await runningNode(), new Map<string, LastingEngine>()]
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const first = connected(node.url, { offline: 'chat', storage })
  await node.state.set('chat/0', 0)
  await first.list(GLOB)
  await first.sync.caughtUp()
  const second = connected(NOWHERE, { offline: 'chat', storage })
  const shown = () => second.list(GLOB).then(({ length, complete }) => [length, complete])
  expect(await shown()).toEqual([1, true])
  for (const n of [1, 2]) await node.state.set(`chat/${n}`, n)
  await first.get('chat/2')
  await expect.poll(shown).toEqual([2, false])
})
