import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { Diagnosis, Finding } from '../../../src/core/fleet/findings.ts'
import { diagnoseRegion } from '../../../src/features/status/server/region.ts'
import { AWAY_MS, groupOf, verdictOf } from '../../../src/features/status/verdict.ts'
import { EVERYTHING } from '../../../src/core/path.ts'
import { MAX_RELAYED_REPORTS } from '../../../src/sync/fleet/gossip.ts'
import { scratchDir } from '../../cli/command.ts'
import { freePort } from '../../support/free-port.ts'
import { runningNode } from '../../server/running.ts'
import { Loop, LoopChannel, loopNode, type LoopNode } from '../../sync/loop.ts'

const noPaper = (node: string): Finding => {
  return { kind: 'other', urgency: 'now', node, says: 'has no paper.', advice: 'Add some.' }
}

/** A head office, the region `north`, and its shops. `isLimited` gives the region a token with limited permissions. */
async function office(count: number, isLimited: boolean) {
  const loop = new Loop()
  const said = new Map<string, Diagnosis>()
  const nodes: LoopNode[] = []
  const start = async (id: string, more: Parameters<typeof loopNode>[2] = {}) => {
    const about = () => ({ version: '1', findings: [], ...said.get(id) })
    nodes.push(await loopNode(loop, id, { about, diagnoseRegion, ...more }))
    return nodes.at(-1)!
  }
  onTestFinished(async () => void (await Promise.all(nodes.map(({ sync }) => sync.stop()))))
  const head = await start('head')
  const dial = async () => {
    const [near, far] = LoopChannel.pair(loop)
    head.sync.accept(far, isLimited ? { rights: { read: [EVERYTHING], write: [] } } : undefined)
    return near
  }
  await start('north', { leader: 'head', transport: { dial } })
  for (let n = 0; n < count; n++) await start(`shop${n}`, { leader: 'north' })
  /** Lets the reports travel, and resolves to what the head office shows. */
  const look = async (seconds = 6) => {
    await loop.settled()
    for (const { sync } of nodes) sync.fleet.gossip.changed()
    const stepMs = seconds > 6 ? 10_000 : 1000
    for (let ms = 0; ms < seconds * 1000; ms += stepMs) {
      for (const { env } of nodes) env.advance(stepMs)
      await loop.settled()
    }
    const status = {
      id: 'head',
      version: '1',
      fleet: head.sync.fleet.reports,
      sync: head.sync.status(),
    }
    const { overview, items, isWell } = verdictOf(status, String)
    return {
      rows: overview.nodes.map((node) => `${node.id} ${groupOf(node)}`),
      items: items.map(({ kind, node, says }) => `${kind}: ${node} ${says}`),
      isWell,
    }
  }
  return { said, look, shop: nodes[2]! }
}

const WELL = { rows: ['head step', 'north step'], items: [], isWell: true }

test('a region with a limited token is one row, which is healthy only while its shops are', async () => {
  const { said, look, shop } = await office(2, true)
  expect(await look()).toEqual(WELL)
  said.set('shop1', { findings: [noPaper('shop1')] })
  expect(await look()).toMatchObject({ items: ['other: north reports: shop1 has no paper.'] })
  said.set('shop1', { onlyHere: [{ what: '1 file' }] })
  expect(await look()).toMatchObject({ rows: ['head step', 'north behind'], items: [] })
  said.clear()
  expect(await look()).toEqual(WELL)
  await shop.sync.stop()
  expect(await look()).toMatchObject({
    items: ['not-known: north reports: shop0 has just gone out of reach.'],
    isWell: false,
  })
  expect((await look(AWAY_MS / 1000 + 40)).items).toEqual([
    'away: north reports: shop0 has been away for 5 min.',
  ])
})

test('a small region with all permissions shows its shops', async () => {
  const { look } = await office(2, false)
  expect((await look()).rows).toEqual([...WELL.rows, 'shop0 step', 'shop1 step'])
})

test('a region of 100 shops is one row whatever its permissions, and counts the findings that have no room', async () => {
  const { said, look } = await office(MAX_RELAYED_REPORTS, false)
  for (let n = 0; n < 30; n++) said.set(`shop${n}`, { findings: [noPaper(`shop${n}`)] })
  const { rows, items } = await look()
  expect([rows, items.length, items.at(-1)]).toEqual([
    WELL.rows,
    20,
    'other: north has 11 more findings.',
  ])
})

test('a region’s row is not healthy while an address of the region was never reached', async () => {
  const [token, directory] = ['n'.repeat(32), scratchDir()]
  const [tokenFile, peerTokenFile] = [join(directory, 'tokens.json'), join(directory, 'token')]
  const permissions = [
    { verbs: ['read'], paths: ['prices/*'] },
    { verbs: ['admin'], paths: ['link'] },
  ]
  writeFileSync(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'north', token, nodes: ['north'], rights: permissions }] }),
  )
  writeFileSync(peerTokenFile, token)
  const keys = [{ path: 'prices/*', direction: 'pull' }] as const
  const head = await runningNode({ id: 'head', tokenFile })
  const nobody = `127.0.0.1:${await freePort()}`
  const north = await runningNode({
    id: 'north',
    leader: head.url,
    peerTokenFile,
    keys,
    peers: [`http://${nobody}`],
  })
  await runningNode({ id: 'shop', leader: north.url, keys })
  const said = () =>
    head
      .status()
      .fleet.find(({ id }) => id === 'north')
      ?.findings?.map(({ says }) => says)
      .join()
  await expect.poll(said, { timeout: 15_000 }).toContain(nobody)
})

test('a region’s row is not healthy while a Go follower of the region is offline', () => {
  const own = { id: 'north', version: '1', madeMs: 0, peers: [], findings: [] }
  const rowWith = (healthy: boolean) => {
    const pivot = { nodes: [{ address: 'till:8800', healthy, lastCheck: null }], leaders: [] }
    return diagnoseRegion(own, [], { sync: { waiting: [] }, pivot }).findings
  }
  expect(rowWith(true)).toEqual([])
  expect(rowWith(false)).toMatchObject([{ says: 'till:8800 has just gone out of reach.' }])
})
