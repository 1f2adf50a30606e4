import { expect, onTestFinished, test } from 'vitest'
import { createServer, type Server, type ServerOptions } from '../../../src/index.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { releasedBuild } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { followerOf, linkToken, officeWith } from '../users/fleet.ts'
import { backfilled, RETIRED, stopAt } from './scene.ts'

const migrations = { 'stops/*': RETIRED }
const diskOf = (id: string) => ({ id, memory: false, data: scratchDir() })
const routeAt = (node: Server) => expect.poll(() => node.status().fleet[0]!.routeToOutdated)

async function releasedNode(commit: 'abd2df5e' | 'af1b43ed', options: ServerOptions) {
  const node = await (await releasedBuild(commit)).createServer({ ...options, port: 0 })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

/** Starts a node whose permissions take a retired field for a missing one. Only a relay links with it. */
const outdatedNode = (options: ServerOptions) => releasedNode('af1b43ed', options)
const relayNode = (options: ServerOptions) => releasedNode('abd2df5e', options)

test('no node retires a field until an outdated kiosk in any region is upgraded', async () => {
  const [shopDisk, kioskDisk] = [diskOf('shop'), diskOf('kiosk')]
  const office = await runningNode({ id: 'office' })
  const region = await relayNode({ id: 'region', memory: true, leader: office.url })
  const shopOptions = { ...shopDisk, leader: office.url }
  const kioskOptions = { ...kioskDisk, leader: region.url, pullKey: ['stops/*'] }
  const kiosk = await outdatedNode(kioskOptions)
  let shop = await runningNode(shopOptions)
  await shop.state.set('stops/1', { done: true })
  await routeAt(shop).toEqual(['office', 'region', 'kiosk'])
  await Promise.all([shop.close(), kiosk.close()])
  await expect(createServer({ ...shopOptions, migrations })).rejects.toThrow(
    /kiosk, .* before 0\.5\.0/,
  )

  shop = await runningNode(shopOptions)
  expect(await stopAt(shop)).toEqual({ done: true })
  await runningNode(kioskOptions)
  await routeAt(office).toBeUndefined()
  await routeAt(shop).toBeUndefined()
  await shop.close()
  await runningNode({ ...shopOptions, migrations })
  await expect.poll(() => stopAt(office)).toEqual({ status: 'delivered' })
})

test('an outdated node that joined after a retirement is a finding until it is forgotten', async () => {
  const options = { ...diskOf('office'), migrations }
  let office = await relayNode(options)
  await backfilled(office)
  const kiosk = await outdatedNode({ ...diskOf('kiosk'), leader: office.url })
  await routeAt(office).toEqual(['kiosk'])
  await Promise.all([kiosk.close(), office.close()])
  office = await runningNode(options)
  const findings = () => JSON.stringify(office.status().fleet[0]!.findings)
  await expect.poll(findings).toContain('has retired a field, but kiosk')
  expect(await run(['forget', 'kiosk', '--url', office.url])).toMatchObject({ code: 0 })
  await expect.poll(findings).not.toContain('kiosk')
})

test.each(['was forgotten', 'has no disk'])(
  'an outdated node that %s counts again behind another peer',
  async (how) => {
    const officeDisk = diskOf('office')
    let office = await relayNode(officeDisk)
    const options = how === 'has no disk' ? { id: 'kiosk', memory: true } : diskOf('kiosk')
    const kiosk = await outdatedNode({ ...options, leader: office.url })
    await routeAt(office).toEqual(['kiosk'])
    await kiosk.close()
    await office.close()
    office = await runningNode(officeDisk)
    const region = await relayNode({ ...diskOf('region'), leader: office.url })
    if (how === 'was forgotten')
      expect(await run(['forget', 'kiosk', '--url', office.url])).toMatchObject({ code: 0 })
    await routeAt(office).toBeUndefined()

    await outdatedNode({ ...options, leader: region.url })
    await routeAt(office).toEqual(['region', 'kiosk'])
    await office.close()
    await expect(createServer({ ...officeDisk, migrations })).rejects.toThrow(/kiosk/)
  },
)

test('an outdated node without a disk prevents a retirement for an hour after its link', async () => {
  const officeDisk = diskOf('office')
  const office = await relayNode(officeDisk)
  await outdatedNode({ id: 'kiosk', memory: true, leader: office.url })
  await routeAt(office).toEqual(['kiosk'])
  await office.close()
  await expect(createServer({ ...officeDisk, migrations })).rejects.toThrow(/kiosk/)
  const env = { ...machineEnv, now: () => machineEnv.now() + 3_700_000_000_000n }
  await backfilled(await runningNode({ ...officeDisk, migrations }, env))
})

test('a shop with limited permissions learns of an outdated node, but not its id', async () => {
  const { office } = await officeWith({ tokens: [linkToken('north'), linkToken('south')] })
  const north = await runningNode((await followerOf(office, 'north')).options)
  const south = await relayNode({
    ...(await followerOf(office, 'south')).options,
    memory: true,
    peopleFromLeader: false,
  })
  const kiosk = await outdatedNode({ id: 'kiosk', memory: true, leader: south.url })
  await routeAt(north).toEqual(['office', 'office', 'office'])
  await kiosk.close()
  await routeAt(north).toBeUndefined()
})

test('a node behind a relay that reports no findings is not counted as well', async () => {
  const office = await runningNode({ id: 'office' })
  const region = await relayNode({ id: 'region', memory: true, leader: office.url })
  await outdatedNode({ id: 'kiosk', memory: true, leader: region.url })
  await expect.poll(() => office.status().fleet.map(({ id }) => id)).toContain('kiosk')
  await expect
    .poll(() => run(['status', '--check', '--url', office.url]))
    .toMatchObject({ code: 1, stdout: expect.stringContaining('not known how kiosk is') as string })
})
