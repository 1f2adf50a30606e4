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

async function outdatedNode(options: ServerOptions) {
  const node = await (await releasedBuild('f2f22282')).createServer({ ...options, port: 0 })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

test('no node retires a field until a 0.4.0 kiosk in any region is upgraded', async () => {
  const [shopDisk, kioskDisk] = [diskOf('shop'), diskOf('kiosk')]
  const office = await runningNode({ id: 'office' })
  const region = await runningNode({ id: 'region', leader: office.url })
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

test('a 0.4.0 node that joins after a retirement is a finding until it is forgotten', async () => {
  const options = { ...diskOf('office'), migrations }
  let office = await runningNode(options)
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
  'a 0.4.0 node that %s counts again behind another peer',
  async (how) => {
    const officeDisk = diskOf('office')
    const office = await runningNode(officeDisk)
    const region = await runningNode({ ...diskOf('region'), leader: office.url })
    const options = how === 'has no disk' ? { id: 'kiosk', memory: true } : diskOf('kiosk')
    const kiosk = await outdatedNode({ ...options, leader: office.url })
    await routeAt(office).toEqual(['kiosk'])
    await kiosk.close()
    if (how === 'was forgotten')
      await expect
        .poll(() => run(['forget', 'kiosk', '--url', office.url]))
        .toMatchObject({ code: 0 })
    await routeAt(office).toBeUndefined()

    await outdatedNode({ ...options, leader: region.url })
    await routeAt(office).toEqual(['region', 'kiosk'])
    await office.close()
    await expect(createServer({ ...officeDisk, migrations })).rejects.toThrow(/kiosk/)
  },
)

test('a 0.4.0 node without a disk prevents a retirement for an hour after its link', async () => {
  const officeDisk = diskOf('office')
  const office = await runningNode(officeDisk)
  await outdatedNode({ id: 'kiosk', memory: true, leader: office.url })
  await routeAt(office).toEqual(['kiosk'])
  await office.close()
  await expect(createServer({ ...officeDisk, migrations })).rejects.toThrow(/kiosk/)
  const env = { ...machineEnv, now: () => machineEnv.now() + 3_700_000_000_000n }
  await backfilled(await runningNode({ ...officeDisk, migrations }, env))
})

test('a shop with limited permissions learns of a 0.4.0 node, but not its id', async () => {
  const { office } = await officeWith({ tokens: [linkToken('north'), linkToken('south')] })
  const north = await runningNode((await followerOf(office, 'north')).options)
  const south = await outdatedNode({ ...(await followerOf(office, 'south')).options, memory: true })
  await routeAt(north).toEqual(['office', 'office'])
  await south.close()
  await routeAt(north).toBeUndefined()
})
