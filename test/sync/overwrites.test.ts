import { expect, test } from 'vitest'
import { timestampOf } from '../../src/core/entry.ts'
import { matches } from '../../src/core/path.ts'
import { compacted, loadOverwrites } from '../../src/store/history/overwrite-log.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { Loop, type LoopNode, loopNode, put } from './loop.ts'

/** Writes a path, and replaces it by a later version of another node. Returns that version's timestamp. */
async function overwrite(node: LoopNode, path: string, isSent = false): Promise<bigint> {
  await put(node, path, 1)
  const entry = node.store.readNow(path)!
  const later = { ...entry, updated: timestampOf(entry) + 10n, origin: 'other', data: '2' }
  await node.store.merge([later], { peer: 'other', hasSeen: () => isSent })
  return later.updated
}

test('a query finds unsent writes behind a leader and through a cycle, under shared paths only', async () => {
  const loop = new Loop()
  await loopNode(loop, 'office')
  const asker = await loopNode(loop, 'ayr', { leader: 'office', keys: ['prices/*'] })
  const rye = await loopNode(loop, 'rye', { leader: 'office' })
  await loopNode(loop, 'wick', { leader: 'office', peers: ['rye'] })
  await loop.settled()
  await overwrite(rye, 'wages/clerk')
  const first = await overwrite(rye, 'prices/tea')
  await loop.settled()
  const { overwrites } = (await asker.sync.inquiries.overwrites.askAll('**', 4000)).get('office')!
  expect(overwrites).toMatchObject([{ path: 'prices/tea', first, replaced: { origin: 'rye' } }])
})

test('many overwrites before and after a period are not reported as within it', async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office')
  const shop = await loopNode(loop, 'shop', { leader: 'office' })
  const stamps: bigint[] = []
  for (let n = 0; n < 600; n++) stamps.push(await overwrite(shop, `prices/${n}`))
  await loop.settled()
  const at = stamps[100]!
  const covering = async (since: bigint, until: bigint) => {
    const reports = await office.sync.inquiries.overwrites.askAll('**', 4000, { since, until })
    return reports.get('shop')!.overwrites.filter(({ first, last }) => first <= at && at <= last)
  }
  expect(await covering(at, at)).toMatchObject([{ path: 'prices/100' }])
  expect(await covering(-(10n ** 20n), 10n ** 20n)).toMatchObject([{ path: 'prices/**' }])
})

test("a device's write that loses to another node's is logged", async () => {
  const node = await loopNode(new Loop(), 'shop')
  const [path, first] = ['prices/tea', await overwrite(node, 'prices/tea', true)]
  await node.store.deliver('client-till', [{ path, stamp: first - 5n, decide: () => '3' }])
  expect(await loadOverwrites(node.store)).toEqual([{ path, first, last: first }])
})

test('a store that has lost data no longer claims a complete log', async () => {
  const { store } = await loopNode(new Loop(), 'shop')
  expect(store.logsOverwritesAfter).toBeDefined()
  await store.renewEpoch()
  expect(store.logsOverwritesAfter).toBeUndefined()
})

test('a compacted log is bounded, and covers every overwrite', () => {
  const rows = Array.from({ length: 500 }, (_, n) => {
    const first = BigInt((n * 37) % 501)
    const replaced = { stamp: 0n, origin: 'shop', key: undefined, isAddition: false }
    return { path: `list${n % 11}/${n % 23}`, first, last: first, replaced }
  })
  let log = compacted([], 4)
  for (const [at, row] of rows.entries()) {
    log = compacted([...log, row], 4)
    const uncovered = rows
      .slice(0, at + 1)
      .filter(
        ({ path, first }) =>
          !log.some(
            (kept) => matches(kept.path, path) && kept.first <= first && first <= kept.last,
          ),
      )
    expect([uncovered, log.length <= 13]).toEqual([[], true])
  }
})

test('a peer confirms nothing for a node behind it that does not answer, or is away', async () => {
  const [upper, lower] = [new Loop(), new Loop()]
  const office = await loopNode(upper, 'office')
  const region = await loopNode(upper, 'region', { leader: 'office' })
  lower.serve('region', region.sync)
  const engine = Object.assign(new MemoryEngine(), { durable: true })
  await loopNode(lower, 'shop', { leader: 'region', engine })
  for (const loop of [upper, lower]) await loop.settled()
  const report = async () =>
    (await office.sync.inquiries.overwrites.askAll('**', 4000)).get('region')
  expect(await report()).toMatchObject({
    inStep: true,
    completeAfter: expect.any(BigInt) as bigint,
  })
  // A damaged frame ends the link as the query is passed on.
  lower.rewrite = () => new Uint8Array(1)
  expect(await report()).toMatchObject({ inStep: false, completeAfter: undefined })
  expect(await report()).toMatchObject({ completeAfter: undefined })
})
