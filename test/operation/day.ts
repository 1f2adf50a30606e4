import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
// oxlint-disable-next-line no-restricted-imports -- the day is a script that plays in real time
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { run, scratchDir } from '../cli/command.ts'
import { smallDisk } from '../faults/small-disk.ts'
import { freePort } from '../support/free-port.ts'
import { whyMissing } from '../support/packages.ts'
import { releasedBuild } from '../released/builds.ts'
import { Line } from './line.ts'
import { prometheus } from './services.ts'

// Plays an operator's day in about five minutes, and prints its log and alerts for review: `npm run day`.

const PATIENCE = { timeout: 180_000, interval: 500 }

const say = (text: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`)

async function start(create: typeof createServer, options: ServerOptions): Promise<Server> {
  const log = (level: string) => (fields: object, message: string) =>
    say(`  ${options.id} ${level}: ${message} ${JSON.stringify(fields)}`)
  const logger = { info: log('info'), warn: log('warn'), error: log('error') }
  const node = await create({ ...options, logger })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

/** Writes at each port all day. Returns a function that stops it, and lists the acknowledged paths. */
function trade(ports: readonly number[]): () => Promise<string[]> {
  const acknowledged: string[] = []
  let isOpen = true
  const tills = ports.map(async (port) => {
    for (let n = 0; isOpen; n++) {
      const path = `sales/${port}-${n}`
      const sent = fetch(`http://127.0.0.1:${port}/${path}`, { method: 'POST', body: `${n}` })
      if (
        await sent.then(
          ({ ok }) => ok,
          () => false,
        )
      )
        acknowledged.push(path)
      await sleep(100)
    }
  })
  onTestFinished(() => void (isOpen = false))
  return async () => {
    isOpen = false
    await Promise.all(tills)
    return acknowledged
  }
}

/** Has a runaway log take all room that the disk has or gains. Returns a function that deletes the log. */
function fillUp(disk: string): () => void {
  const log = join(disk, 'runaway.log')
  const growing = setInterval(() => {
    try {
      appendFileSync(log, Buffer.alloc(16e6))
    } catch (error) {
      expect(error).toMatchObject({ code: 'ENOSPC' })
    }
  }, 500)
  return () => {
    clearInterval(growing)
    rmSync(log)
  }
}

async function inStep(from: Server, to: Server): Promise<void> {
  const mark = Date.now()
  await expect.poll(() => from.state.set('mark', mark).then(() => true), PATIENCE).toBe(true)
  await expect.poll(async () => (await to.state.get('mark'))?.data, PATIENCE).toBe(mark)
}

test("an operator's day loses nothing", { timeout: 1_200_000 }, async (context) => {
  const why = whyMissing('prometheus')
  if (why) context.skip(why)
  const disk = smallDisk(128) ?? context.skip('no file system may be mounted here')
  const ports = { office: await freePort(), shop: await freePort() }
  const alerts = await prometheus(ports)
  const old = await releasedBuild('c1dcbf44')
  const office = await start(createServer, { id: 'office', port: ports.office, data: scratchDir() })
  const line = await Line.to(office.url)
  const atShop = { id: 'shop', port: ports.shop, data: join(disk, 'data'), leader: line.url }
  /** Waits until exactly these alerts fire, and prints them beside the check. */
  const look = async (...names: string[]): Promise<void> => {
    const firing = async () => new Set((await alerts()).map((alert) => alert.split(':')[0]))
    await expect.poll(firing, PATIENCE).toEqual(new Set(names))
    for (const alert of await alerts()) say(`ALERT ${alert}`)
    say(`CHECK ${(await run(['status', '--check', '--url', office.url])).stdout}`)
  }

  say('== The shop opens with 0.9.0, and is upgraded')
  let shop = await start(old.createServer, atShop)
  const closeTills = trade(Object.values(ports))
  await inStep(shop, office)
  await shop.close()
  shop = await start(createServer, atShop)
  await inStep(shop, office)
  await look()

  say('== Its link flaps')
  for (let losses = 0; losses < 5; losses++) {
    line.reset()
    await inStep(shop, office)
  }
  await look('SkerryLinkFlapping')

  say('== Its disk fills up, and room is made')
  const makeRoom = fillUp(disk)
  await look('SkerryLinkFlapping', 'SkerryDiskRefusesWrites').finally(makeRoom)
  await inStep(shop, office)

  say('== The shop goes back to 0.9.0')
  await shop.close()
  shop = await start(old.createServer, atShop)
  await inStep(shop, office)

  const acknowledged = await closeTills()
  for (const { state } of [office, shop]) {
    const paths = async () => (await state.list('sales/*')).map(({ path }) => path)
    await expect.poll(paths, PATIENCE).toEqual(expect.arrayContaining(acknowledged))
  }
  say(`== Both nodes have all ${acknowledged.length} acknowledged writes`)
})
