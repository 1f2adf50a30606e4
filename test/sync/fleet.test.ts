import { expect, test } from 'vitest'
import { MemoryEngine } from '../../src/store/memory.ts'
import {
  FIGURES_INTERVAL_MS,
  MAX_RELAYED_REPORTS,
  BATCH_DELAY_MS,
} from '../../src/sync/fleet/gossip.ts'
import { UNANSWERED_MS } from '../../src/sync/fleet/fleet.ts'
import type { Sync } from '../../src/sync/sync.ts'
import { QUIET_BEFORE_PING_MS } from '../../src/sync/link/wire.ts'
import { HandPeer, hello, pongAt, streamFrom } from './hand.ts'
import { Loop, type LoopNode, loopNode, put } from './loop.ts'

const about = () => ({ version: '1.2.3' })

async function passing(loop: Loop, nodes: readonly LoopNode[], ms = BATCH_DELAY_MS): Promise<void> {
  await loop.settled()
  for (const { env } of nodes) env.advance(ms)
  await loop.settled()
}

const namesOf = ({ fleet }: Sync) => fleet.reports.map(({ id }) => id).sort()

const peerOf = ({ fleet }: Sync, of: string, id: string) =>
  fleet.reports.find((report) => report.id === of)?.peers.find((peer) => peer.id === id)

/** What a node says that made its report later than all others. */
const report = (id: string) => JSON.stringify({ id, madeMs: 1e15, version: '9', peers: [] })

async function greeted(hand: HandPeer): Promise<HandPeer> {
  const resume = { kind: 'resume', positions: [undefined] } as const
  await hand.say({ ...hello, reports: true }, resume, streamFrom(0, true))
  return hand
}

async function chain(loop: Loop, lastOptions = { about }): Promise<LoopNode[]> {
  return [
    await loopNode(loop, 'harbour', { about }),
    await loopNode(loop, 'ferry', { about, leader: 'harbour' }),
    await loopNode(loop, 'engine', { ...lastOptions, leader: 'ferry' }),
  ]
}

test('each node of a chain learns of all nodes and their links', async () => {
  const loop = new Loop()
  const nodes = await chain(loop)
  const [harbour, , engine] = nodes.map(({ sync }) => sync)
  for (let round = 0; round < 3; round++) await passing(loop, nodes)
  expect(namesOf(harbour!)).toEqual(['engine', 'ferry', 'harbour'])
  expect(namesOf(engine!)).toEqual(['engine', 'ferry', 'harbour'])
  expect(peerOf(harbour!, 'engine', 'ferry')).toMatchObject({ linked: true, leads: true })
  expect(harbour!.fleet.reports.map(({ version }) => version)).toEqual(Array(3).fill('1.2.3'))
})

test('a fleet in which nothing changes sends no reports', async () => {
  const loop = new Loop()
  const nodes = await chain(loop)
  for (let round = 0; round < 4; round++) await passing(loop, nodes)
  const kinds: number[] = []
  loop.watcher = (frame) => kinds.push(frame.length)
  await passing(loop, nodes, FIGURES_INTERVAL_MS + BATCH_DELAY_MS)
  // Pings and their answers are all.
  expect(Math.max(...kinds)).toBeLessThan(40)
})

test('an offline node is reported with its disconnect time, clock offset and version', async () => {
  const loop = new Loop()
  const engine = new MemoryEngine()
  const first = await loopNode(loop, 'office', { about, engine })
  const shop = await loopNode(loop, 'shop', { about, leader: 'office' })
  shop.env.stepClock(3_600_000)
  await passing(loop, [first, shop], 10_000)
  await passing(loop, [first, shop])
  await put(shop, 'a', 1)
  await loop.settled()
  const endedMs = Number(first.env.now() / 1_000_000n)
  await shop.sync.stop()
  await loop.settled()
  expect(peerOf(first.sync, 'office', 'shop')).toMatchObject({ linked: false, sinceMs: endedMs })
  await first.sync.stop()

  const again = await loopNode(loop, 'office', { about, engine })
  await again.sync.measureLag()
  const away = peerOf(again.sync, 'office', 'shop')!
  expect(away).toMatchObject({ linked: false, sinceMs: endedMs })
  expect(Math.round(away.clockOffsetMs! / 1000)).toBe(3600)
  expect(again.sync.fleet.reports[1]).toMatchObject({ id: 'shop', version: '1.2.3' })
  expect(again.sync.status().peers[0]).toMatchObject({ linked: false, endedMs })
})

test("the time of a peer's last link survives a stop or power failure of this node", async () => {
  for (const isStopped of [true, false]) {
    const loop = new Loop()
    const engine = new MemoryEngine()
    const office = await loopNode(loop, 'office', { about, engine })
    const shop = await loopNode(loop, 'shop', { about, leader: 'office' })
    for (let round = 0; round < 100; round++) await passing(loop, [office, shop], 10_000)
    const { sinceMs } = office.sync.status().peers[0]!
    if (isStopped) await office.sync.stop()
    loop.cut()

    const again = await loopNode(loop, 'office', { about, engine })
    await again.sync.measureLag()
    const { endedMs } = again.sync.status().peers[0]!
    expect(endedMs! - sinceMs).toBeGreaterThan(isStopped ? 990_000 : 590_000)
  }
})

test('the fleet status shows a hung node as offline until it answers', async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { about })
  const shop = await greeted(new HandPeer(loop, office))
  const seen = async (afterMs: number) => {
    office.env.advance(afterMs)
    office.sync.fleet.look()
    return peerOf(office.sync, 'office', 'peer')
  }
  const heardMs = Number(office.env.now() / 1_000_000n)
  expect(await seen(QUIET_BEFORE_PING_MS)).toMatchObject({ linked: true })
  expect(await seen(UNANSWERED_MS)).toMatchObject({ linked: false, sinceMs: heardMs })
  await shop.say(pongAt(shop.clock()))
  expect(await seen(0)).toMatchObject({ linked: true })
})

test('a node that disconnects because its disk is full is shown with that reason until it reports again', async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { about })
  const diskOf = () => office.sync.fleet.reports.find(({ id }) => id === 'peer')?.disk
  const disk = { state: 'ok', used: 0.9 }
  const told = (madeMs: number) => {
    const text = JSON.stringify({ id: 'peer', madeMs, version: '9', peers: [], disk })
    return { kind: 'reports', reports: [text] } as const
  }
  const shop = await greeted(new HandPeer(loop, office))
  await shop.say(told(1000))
  expect(diskOf()).toEqual(disk)
  await shop.say({ kind: 'bye', code: 'SKERRY_STORE_FULL', message: 'the disk is full' })
  const refusingSinceMs = Number(office.env.now() / 1_000_000n)
  expect(diskOf()).toEqual({ state: 'full', used: 0.9, refusingSinceMs })
  await (await greeted(new HandPeer(loop, office))).say(told(2000))
  expect(diskOf()).toEqual(disk)
})

test('a node found at the address of another one is reported as its replacement', async () => {
  const loop = new Loop()
  const before = await loopNode(loop, 'office-old', { about })
  const shop = await loopNode(loop, 'shop', { about, leader: 'office-old' })
  await passing(loop, [before, shop])
  await before.sync.stop()
  const office = await loopNode(loop, 'office', { about })
  office.env.advance(60_000)
  loop.serve('office-old', office.sync)
  await passing(loop, [shop, office], 60_000)
  for (let round = 0; round < 3; round++) await passing(loop, [shop, office])
  expect(peerOf(office.sync, 'shop', 'office-old')).toMatchObject({ replacedBy: 'office' })
  // It was never linked with the new leader, where operators look, and is forgotten there all the same.
  await office.sync.forget('office-old')
  for (let round = 0; round < 3; round++) await passing(loop, [shop, office])
  expect(peerOf(office.sync, 'shop', 'office-old')).toBeUndefined()
  expect(namesOf(office.sync)).toEqual(['office', 'shop'])
})

test("a node's report made with a fast clock is superseded by its next report", async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { about })
  const engine = new MemoryEngine()
  const early = await loopNode(loop, 'shop', { about, leader: 'office', engine })
  early.env.stepClock(3_600_000)
  for (let round = 0; round < 3; round++) await passing(loop, [office, early])
  await early.sync.stop()
  const options = { about: () => ({ version: '2.0.0' }), leader: 'office', engine }
  const late = await loopNode(loop, 'shop', options)
  for (let round = 0; round < 4; round++) await passing(loop, [office, late])
  expect(office.sync.fleet.reports[1]).toMatchObject({ id: 'shop', version: '2.0.0' })
})

test('a peer that does not support reports is sent none, and one without reports is known by its link', async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { about })
  const old = await loopNode(loop, 'old', { leader: 'office' })
  for (let round = 0; round < 3; round++) await passing(loop, [office, old])
  expect(old.sync.fleet.reports).toEqual([])
  expect(namesOf(office.sync)).toEqual(['office'])
  expect(peerOf(office.sync, 'office', 'old')).toMatchObject({ linked: true })
  expect(old.sync.status().links).toHaveLength(1)
})

test("a peer limited to some patterns may report only on itself, and receives only this node's report", async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { about })
  const depot = await loopNode(loop, 'depot', { about, leader: 'office' })
  for (let round = 0; round < 2; round++) await passing(loop, [office, depot])
  const hand = await greeted(new HandPeer(loop, office, { read: ['users/*'], write: ['users/*'] }))
  await hand.say({ kind: 'reports', reports: [report('depot'), report('peer'), '{"id":"x"}', '!'] })
  for (let round = 0; round < 2; round++) await passing(loop, [office, depot])
  const versions = office.sync.fleet.reports.map(({ id, version }) => [id, version])
  expect(Object.fromEntries(versions)).toEqual({ office: '1.2.3', depot: '1.2.3', peer: '9' })
  const heard = hand.all('reports').flatMap(({ reports }) => reports)
  expect(heard.length).toBeGreaterThan(0)
  for (const text of heard) expect(JSON.parse(text)).toMatchObject({ id: 'office', peers: [] })
})

test('a report has the lag of a backup in steps of 10 s, and a limited peer gets no backup', async () => {
  const loop = new Loop()
  const backup = { isScheduled: true, lastMs: 5, behindMs: 25_000 }
  const office = await loopNode(loop, 'office', { about: () => ({ ...about(), backup }) })
  const depot = await loopNode(loop, 'depot', { about, leader: 'office' })
  const hand = await greeted(new HandPeer(loop, office, { read: ['users/*'], write: ['users/*'] }))
  for (let round = 0; round < 2; round++) await passing(loop, [office, depot])
  const heard = depot.sync.fleet.reports.find(({ id }) => id === 'office')
  expect(heard?.backup).toEqual({ ...backup, behindMs: 20_000 })
  const [text] = hand.all('reports').flatMap(({ reports }) => reports)
  expect(JSON.parse(text!)).not.toHaveProperty('backup')
})

test("in a large fleet, a follower receives only its leader's report", async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { about })
  const shop = await loopNode(loop, 'shop', { about, leader: 'office' })
  const many = Array.from({ length: MAX_RELAYED_REPORTS }, (_, at) => report(`n${at}`))
  await (await greeted(new HandPeer(loop, office))).say({ kind: 'reports', reports: many })
  for (let round = 0; round < 3; round++) await passing(loop, [office, shop])
  expect(namesOf(office.sync)).toHaveLength(MAX_RELAYED_REPORTS + 2)
  expect(namesOf(shop.sync)).toEqual(['office', 'shop'])
})
