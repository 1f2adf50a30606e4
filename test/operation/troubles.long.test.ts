import { randomBytes } from 'node:crypto'
import { statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, type TestContext } from 'vitest'
import type { Server, ServerOptions } from '../../src/index.ts'
import { run, scratchDir } from '../cli/command.ts'
import { smallDisk } from '../faults/small-disk.ts'
import { freePort } from '../support/free-port.ts'
import { whyMissing } from '../support/packages.ts'
import { STEP_S, WatchedFleet } from './fleet.ts'
import { Line } from './line.ts'

interface Trouble {
  readonly name: string
  /** The alert has to fire within so many minutes. */
  readonly minutes: number
  readonly alert?: string
  /** The only finding of `skerry status --check` at the first node. */
  readonly finding?: RegExp
  /** Brings the trouble about, and returns the nodes to scrape. */
  readonly cause: (fleet: WatchedFleet, context: TestContext) => Promise<Server[]>
}

/** An office that overwrites one price all the time, and its shop. */
async function officeAndShop(fleet: WatchedFleet, clockOffsetMs = 0) {
  const office = await fleet.start('office')
  const line = await Line.to(office.url)
  const shop = await fleet.start('shop', { leader: line.url }, clockOffsetMs)
  await expect.poll(() => office.status().sync.links).toMatchObject([{ open: true }])
  fleet.traffic = (second) => office.state.set('prices/tea', second)
  return { office, shop, line }
}

function fileOf(text: string): string {
  const file = join(scratchDir(), 'file')
  writeFileSync(file, text)
  return file
}

const TOKEN = 't'.repeat(64)

/** A shop whose office knows one token, with permissions to prices only. */
async function shopWith(fleet: WatchedFleet, options: ServerOptions): Promise<Server[]> {
  const permissions = [
    { verbs: ['read'], paths: ['prices/*'] },
    { verbs: ['admin'], paths: ['link'] },
  ]
  const tokenFile = fileOf(
    JSON.stringify({ tokens: [{ name: 'shop', token: TOKEN, rights: permissions }] }),
  )
  const office = await fleet.start('office', { tokenFile })
  return [await fleet.start('shop', { leader: office.url, ...options })]
}

/** A node on a disk of 64 MB, of which another file leaves so many bytes. */
async function onSmallDisk(fleet: WatchedFleet, context: TestContext, leftBytes: number) {
  const disk = smallDisk(64) ?? context.skip('no file system may be mounted here')
  const office = await fleet.start('office', { data: join(disk, 'data') })
  const { bavail, bsize } = statfsSync(disk)
  writeFileSync(join(disk, 'other'), Buffer.alloc(bavail * bsize - leftBytes))
  return office
}

const TROUBLES: readonly Trouble[] = [
  {
    ...{ name: 'none, among three equals with one list of addresses', minutes: 16 },
    async cause(fleet) {
      const ports = [await freePort(), await freePort(), await freePort()]
      const peers = ports.map((port) => `http://127.0.0.1:${port}`)
      const nodes: Server[] = []
      for (const port of ports) nodes.push(await fleet.start(`n${port}`, { port, peers }))
      fleet.traffic = (second) => nodes[second % 2]!.state.set('prices/tea', second)
      return nodes
    },
  },
  {
    ...{
      name: 'a shop is away while its data is overwritten',
      minutes: 7,
      alert: 'SkerryPeerAway',
    },
    finding: /shop has been away for 7 min/,
    async cause(fleet) {
      const { office, shop } = await officeAndShop(fleet)
      await shop.close()
      return [office]
    },
  },
  {
    ...{ name: 'a clock is wrong', minutes: 3, alert: 'SkerryClockOff' },
    finding: /shop has a clock that is 1 h ahead/,
    async cause(fleet) {
      const { office, shop } = await officeAndShop(fleet, 3_600_000)
      return [office, shop]
    },
  },
  {
    ...{ name: 'a link flaps', minutes: 5, alert: 'SkerryLinkFlapping' },
    finding: /shop has lost its link \d+ times in 15 min/,
    async cause(fleet) {
      const { office, shop, line } = await officeAndShop(fleet)
      fleet.traffic = (second) => second % 30 === 15 && line.reset()
      return [office, shop]
    },
  },
  {
    ...{ name: 'a line of 8 kB/s is too slow', minutes: 9, alert: 'SkerryLinkSlow' },
    finding: /shop is linked, but has not caught up/,
    async cause(fleet) {
      const { office, shop, line } = await officeAndShop(fleet)
      line.isThin = true
      fleet.traffic = async (second) => {
        line.carry(8000 * STEP_S)
        await office.state.set(`photos/${second}`, randomBytes(16_000 * STEP_S).toString('base64'))
      }
      return [office, shop]
    },
  },
  {
    ...{ name: 'a token is refused', minutes: 3, alert: 'SkerryNoRights' },
    finding: /shop is not let in by/,
    cause: (fleet) => shopWith(fleet, { peerTokenFile: fileOf('w'.repeat(64)) }),
  },
  {
    ...{ name: 'a token has no right to a key', minutes: 3, alert: 'SkerryNoRights' },
    finding: /shop may not send sales\/\* to office/,
    cause: (fleet) =>
      shopWith(fleet, { peerTokenFile: fileOf(TOKEN), keys: ['prices/*', 'sales/*'] }),
  },
  {
    ...{ name: 'a disk is nearly full', minutes: 4, alert: 'SkerrySpaceLow' },
    finding: /office has only \d MB left/,
    async cause(fleet, context) {
      const office = await onSmallDisk(fleet, context, 6e6)
      const freeBytes = () => {
        fleet.time.advance(30_000)
        return office.status().space?.freeBytes
      }
      await expect.poll(freeBytes).toBeLessThanOrEqual(6e6)
      return [office]
    },
  },
  {
    ...{ name: 'a disk is full', minutes: 2, alert: 'SkerryDiskRefusesWrites' },
    finding: /office has no space left on its disk/,
    async cause(fleet, context) {
      const office = await onSmallDisk(fleet, context, 100_000)
      const diskAfterWrite = async () => {
        const body = `"${randomBytes(500_000).toString('base64')}"`
        await fetch(`${office.url}/photos/*`, { method: 'POST', body })
        fleet.time.advance(1000)
        return office.status().disk
      }
      await expect.poll(diskAfterWrite).toBe('full')
      return [office]
    },
  },
]

const whyNoPrometheus = whyMissing('prometheus')

test.for(TROUBLES)(
  'alerts and status --check say the same: $name',
  { timeout: 180_000 },
  async ({ cause, minutes, alert, finding }, context) => {
    if (whyNoPrometheus) context.skip(whyNoPrometheus)
    const fleet = new WatchedFleet()
    const nodes = await cause(fleet, context)
    fleet.runOnAtEnd()
    await fleet.watch(nodes, minutes)
    const asked = run(['status', '--check', '--url', nodes[0]!.url])
    const { code, stdout } = await fleet.whileTimeRuns(asked)
    const findings = stdout.match(/^(now|later) .*/gm) ?? []
    expect(findings, stdout).toEqual(finding ? [expect.stringMatching(finding)] : [])
    expect(code).toBe(finding ? 1 : 0)
    fleet.expectAlerts(alert ? [alert] : [])
  },
)

test.for([
  [{ 'skerry_findings{kind="files",peer="shop",from="shop"}': 2 }, ['SkerryNeedsAttention']],
  [{ 'skerry_findings{kind="space-low",peer="shop",from="shop"}': 1 }, ['SkerryNeedsAttention']],
  [{ 'skerry_findings{kind="no-rights",peer="shop",from="shop"}': 2 }, ['SkerryNoRights']],
  [{ 'skerry_findings{kind="standby"}': 1, 'skerry_links_running{node="a"}': 1 }, []],
  [{ skerry_lost_writes: 1 }, ['SkerryWritesLost']],
  [{ skerry_ready: 0 }, ['SkerryNotReady']],
  [{ 'skerry_links_running{node="a"}': 0 }, ['SkerryLinksNotRunning']],
] as const)('the metrics %j of an office raise %j', ([values, alerts], context) => {
  if (whyNoPrometheus) context.skip(whyNoPrometheus)
  const fleet = new WatchedFleet()
  fleet.assume(values, 6)
  fleet.expectAlerts(alerts)
})
