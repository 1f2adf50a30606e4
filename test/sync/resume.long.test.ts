import { expect, test } from 'vitest'
import { decodeFrame } from '../../src/sim/frames.ts'
import { fill, Loop, type LoopNode, loopNode, rootOf } from './loop.ts'

const ENTRIES = 4000

/** So that half of the entries is more than the window that travels unacknowledged. */
const padding = 'x'.repeat(1200)

/** Counts the entries that travel; once there are `limit` of them, the network is cut, and stays so. */
function countEntries(loop: Loop, limit = Infinity): { count: number } {
  const sent = { count: 0 }
  loop.watcher = (frame) => {
    const { message } = decodeFrame(frame)
    if (!('entries' in message)) return
    sent.count += message.entries.length
    if (sent.count >= limit) loop.cut()
  }
  return sent
}

/** Lets the node dial again until it holds what the leader does; resolves to the entries that it took. */
async function healed(loop: Loop, node: LoopNode, leader: LoopNode): Promise<number> {
  loop.cut(false)
  const sent = countEntries(loop)
  for (const { env } of [leader, node]) env.advance(60_000)
  await loop.settled()
  expect(await rootOf(node)).toBe(await rootOf(leader))
  return sent.count
}

async function rowsOf({ store }: LoopNode): Promise<number> {
  return (await store.list('rows/*')).entries.length
}

test.each([
  { what: 'a first sync from the leader', full: 'leader' },
  { what: 'a first sync to a leader that is empty', full: 'node' },
])(
  '$what, interrupted halfway, resumes where it stopped',
  async ({ full }) => {
    const loop = new Loop()
    const leader = await loopNode(loop, 'leader')
    loop.cut()
    const node = await loopNode(loop, 'node', { leader: 'leader' })
    const [from, to] = full === 'leader' ? [leader, node] : [node, leader]
    await fill(from, [0, ENTRIES], padding)
    const sent = countEntries(loop, ENTRIES / 2)
    loop.cut(false)
    for (const { env } of [leader, node]) env.advance(60_000)
    await loop.settled()
    const reached = await rowsOf(to)
    expect(sent.count).toBeGreaterThanOrEqual(ENTRIES / 2)
    expect(reached).toBeGreaterThan(ENTRIES / 4)
    expect(reached).toBeLessThan(ENTRIES)
    expect(await healed(loop, node, leader)).toBe(ENTRIES - reached)
  },
  60_000,
)

test('a first sync reports its progress on both sides, as entries done and total', async () => {
  const loop = new Loop()
  const leader = await loopNode(loop, 'leader')
  await fill(leader, [0, ENTRIES], padding)
  const joining = await loopNode(loop, 'joining', { leader: 'leader' })
  const sides = [joining, leader].map(({ sync }) => ({ sync, told: [] as number[] }))
  loop.watcher = () => {
    for (const { sync, told } of sides) {
      const repairing = sync.status().links[0]?.repairing
      if (repairing === undefined) continue
      expect(repairing).toMatchObject({ key: '**', total: ENTRIES })
      told.push(repairing.done)
    }
  }
  await loop.settled()
  expect(await rootOf(joining)).toBe(await rootOf(leader))
  for (const { sync, told } of sides) {
    expect(told).toEqual(told.toSorted((a, b) => a - b))
    expect(new Set(told).size).toBeGreaterThan(5)
    expect(sync.status().links[0]).toMatchObject({ repairing: undefined, unrepaired: [] })
  }
})

test.each(['leader', 'node'])(
  'a catch-up with the %s, interrupted halfway, resumes where it stopped',
  async (full) => {
    const loop = new Loop()
    const leader = await loopNode(loop, 'leader')
    const node = await loopNode(loop, 'node', { leader: 'leader' })
    const [from, to] = full === 'leader' ? [leader, node] : [node, leader]
    await fill(from, [0, 10], padding)
    await loop.settled()
    loop.cut()
    await fill(from, [10, ENTRIES], padding)
    countEntries(loop, ENTRIES / 2)
    loop.cut(false)
    for (const { env } of [leader, node]) env.advance(60_000)
    await loop.settled()
    const reached = await rowsOf(to)
    expect(reached).toBeGreaterThan(ENTRIES / 4)
    expect(reached).toBeLessThan(ENTRIES)
    expect(await healed(loop, node, leader)).toBe(ENTRIES - reached)
  },
  60_000,
)

test("a repair's progress never exceeds its total, even if the node has entries of its own", async () => {
  const loop = new Loop()
  await fill(await loopNode(loop, 'leader'), [0, 100], '')
  const node = await loopNode(loop, 'node', { leader: 'leader' })
  await fill(node, [100, 2000], '')
  const shown = new Set<string>()
  loop.watcher = () => {
    const repairing = node.sync.status().links[0]?.repairing
    if (repairing !== undefined) shown.add(`${repairing.done} of ${repairing.total}`)
  }
  await loop.settled()
  expect([...shown]).toEqual(['100 of 100'])
})
