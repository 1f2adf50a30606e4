import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { NOWHERE } from '../../client/offline/tablet.ts'
import { releasedBuild } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { backfilled, migrations, stopAt } from './scene.ts'

test('a unique field and an index cover the stored entries from the start', async () => {
  const disk = {
    memory: false,
    data: scratchDir(),
    index: { 'stops/*': ['status'] },
    textIndex: { 'stops/*': ['place.street'] },
  }
  const old = await runningNode(disk)
  await old.state.set('stops/1', { address: 'Quay', done: true })
  await old.close()
  const node = await createServer({ ...disk, migrations, unique: { 'stops/*': ['place.street'] } })
  try {
    expect(await stopAt(node)).toMatchObject({ status: 'delivered' })
    await expect(node.state.set('stops/2', { address: 'Quay' })).rejects.toMatchObject({
      code: 'SKERRY_VALUE_TAKEN',
    })
    expect(await node.state.list('stops/*', { where: { status: 'delivered' } })).toHaveLength(1)
    const search = { text: 'quay', fields: ['place.street'] }
    expect(await node.state.list('stops/*', { search })).toHaveLength(1)
  } finally {
    await node.close()
  }
})

test('the status shows each node, unconverted entries, and peers that need other steps', async () => {
  const office = await runningNode({ id: 'office', migrations })
  const leader = office.url
  await runningNode({ id: 'north', leader, migrations })
  await runningNode({ id: 'south', leader })
  await runningNode({ id: 'kiosk', leader, pullKey: ['stops/*'] })
  await office.state.set('stops/1', { done: 'maybe' })
  const unconverted = () =>
    office
      .status()
      .fleet.map((node) => node.migrations?.[0]?.unconverted ?? 0)
      .sort((a, b) => a - b)
  const status = async () => (await run(['status', '--url', leader])).stdout
  await expect.poll(() => status().then(unconverted)).toEqual([0, 0, 1, 1])
  const text = await status()
  expect(text).toMatch(
    /stops\/\* at office: steps \w{8}, 0 left, 1 unconverted, done written .* ago, address not written here/,
  )
  expect(text).toContain('stops/* at north')
  expect(text).toContain('office can’t convert 1 entry, such as stops/1.')
  expect(text).toContain('office has other migration steps for stops/* than south.')
})

test('a revert takes back what the backfill has derived from a mistake', async () => {
  const disk = { memory: false, data: scratchDir(), history: { 'stops/*': 10 } }
  const old = await runningNode(disk)
  await old.state.set('stops/1', { done: false, priority: 'high' })
  const sinceMs = Date.now() + 2
  await expect.poll(() => Date.now()).toBeGreaterThan(sinceMs + 2)
  await old.state.set('stops/1', { done: true })
  await old.close()
  const node = await runningNode({ ...disk, migrations })
  await backfilled(node)
  const revert = [
    'revert',
    '--yes',
    'stops/*',
    '--since',
    new Date(sinceMs).toISOString(),
    '--yes',
    '--url',
    node.url,
  ]
  expect(await run(revert)).toMatchObject({ code: 0 })
  expect(await stopAt(node)).toMatchObject({ done: false, status: 'open', priority: 'high' })
  const { seq } = node.store
  await run(revert)
  expect(node.store.seq).toBe(seq)
})

test('an encrypted device translates its queued writes', async () => {
  const encryption = { key: () => new Uint8Array(32).fill(7) }
  const app = connected(NOWHERE, { offline: true, encryption, migrations })
  await app.set('stops/1', { done: true })
  expect((await app.get('stops/1'))!.data).toMatchObject({ status: 'delivered' })
})

test.each([
  ['this release', ['stops/*']],
  ['this release', []],
  ['0.9.0', []],
])(
  'a stale shop’s backfill brings only its new entries to %s, with leaderWins %j',
  async (release, leaderWins) => {
    const create =
      release === '0.9.0' ? (await releasedBuild('c1dcbf44')).createServer : createServer
    const office = await create({ memory: true, port: 0, leaderWins })
    onTestFinished(() => office.close())
    await office.listen()
    const disk = { id: 'shop', memory: false, data: scratchDir() }
    let shop = await runningNode({ ...disk, leader: office.url })
    await shop.state.set('stops/1', { done: true })
    await expect.poll(() => stopAt(office)).toBeDefined()
    await expect.poll(() => shop.store.wasAcknowledged('stops/1', 1)).toBe(true)
    await shop.close()
    shop = await runningNode({ ...disk, leader: NOWHERE })
    await shop.state.set('stops/2', { done: false })
    await shop.close()
    await office.state.delete('stops/1')
    expect(
      await office.store.collect({
        waitFor: [],
        expired: office.store.time() + 1000n,
        keys: ['**'],
        linked: true,
      }),
    ).toBe(1)
    shop = await runningNode({ ...disk, leader: NOWHERE, migrations })
    await backfilled(shop)
    await shop.close()
    shop = await runningNode({ ...disk, leader: office.url, migrations })
    await expect.poll(() => stopAt(office, 2)).toMatchObject({ status: 'open' })
    await expect.poll(() => office.store.withheldCount).toBe(1)
    await office.store.resolveWithheld(['stops/1'], 'drop')
    await expect.poll(() => stopAt(shop)).toBeUndefined()
    expect(await stopAt(office)).toBeUndefined()
  },
)
