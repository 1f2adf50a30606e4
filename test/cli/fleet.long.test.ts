import { randomBytes } from 'node:crypto'
import { cp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { nodeOptions } from '../../src/cli/serve/service.ts'
import { resolveSettings } from '../../src/cli/settings.ts'
import { createServer, type Server } from '../../src/index.ts'
import { read } from '../repo/sources.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

const page = [
  'docs/operate/fleet.md',
  'docs/operate/fleet-history.md',
  'docs/operate/backup.md',
  'docs/sync.md',
]
  .map((path) => read(path))
  .join('')

/** The config files for shops that share everything: that of the office, and that of a shop. */
const [officeJson, shopJson] = Array.from(
  read('docs/operate/shops.md').matchAll(/^```json\n(.*?)^```$/gms),
  ([, json = '']) => JSON.parse(json) as Record<string, unknown>,
)

/** An office and its shops, as the page has them, on this machine. */
class Fleet {
  readonly dir = scratchDir()
  readonly nodes = new Map<string, Server>()
  #officePort = 0

  get office(): Server {
    return this.nodes.get('office')!
  }

  static async open(...shops: string[]): Promise<Fleet> {
    const fleet = new Fleet()
    await writeFile(join(fleet.dir, 'secret'), randomBytes(32).toString('hex'))
    onTestFinished(async () => {
      for (const node of fleet.nodes.values()) await node.close()
    })
    await (await fleet.make('office')).listen()
    fleet.#officePort = Number(new URL(fleet.office.url).port)
    for (const shop of shops) await (await fleet.make(shop)).listen()
    return fleet
  }

  /** A node that does not listen yet, so nobody is linked with it. */
  async make(id: string, data = id): Promise<Server> {
    const isOffice = id === 'office'
    const config = isOffice ? officeJson : shopJson
    // Nobody else reaches this machine's own address.
    const own = { id, host: '127.0.0.1', data: join(this.dir, data), tokenFile: undefined }
    const secretFile = join(this.dir, 'secret')
    const leader = isOffice ? {} : { leader: `http://127.0.0.1:${this.#officePort}` }
    const port = isOffice ? this.#officePort : 0
    const file = join(this.dir, `${data}.json`)
    await writeFile(file, JSON.stringify({ ...config, ...own, port: 1, secretFile, ...leader }))
    const options = nodeOptions(resolveSettings({ config: file }, {}))
    const node = await createServer({ ...options, port })
    this.nodes.set(data, node)
    return node
  }

  /** Runs a command of the page on a node. */
  async say(command: string, on = this.office): Promise<string> {
    expect(page).toContain(`\n${command}\n`)
    const [, ...words] = command.replaceAll('/backup', this.dir).split(' ')
    const { code, stdout, stderr } = await run(words, { SKERRY_URL: on.url })
    expect([code, stderr]).toEqual([0, ''])
    return stdout
  }
}

const PATIENCE = { timeout: 60_000 }

async function has(node: Server, path: string, data: unknown): Promise<void> {
  await expect.poll(async () => (await node.state.get(path))?.data, PATIENCE).toEqual(data)
}

/** Removes tombstones, as if half a year had passed. */
async function forgetDeletes({ store }: Server): Promise<void> {
  const rule = { waitFor: [], expired: store.time(), keys: ['**'], linked: true }
  expect(await store.collect(rule)).toBeGreaterThan(0)
}

test('a shop that was away for longer than tombstones live', { timeout: 300_000 }, async () => {
  const fleet = await Fleet.open('shop1', 'shop2', 'shop3', 'shop4', 'shop5')
  const { office, nodes } = fleet
  for (const path of ['prices/old', 'stock/old', 'stock/lamp']) await office.state.set(path, 1)
  for (const node of nodes.values()) await has(node, 'stock/lamp', 1)
  await nodes.get('shop3')!.close()
  for (const path of ['prices/old', 'stock/old', 'stock/lamp']) await office.state.delete(path)
  nodes.delete('shop3')
  for (const node of nodes.values()) {
    await has(node, 'stock/lamp', undefined)
    await forgetDeletes(node)
  }

  const shop = await fleet.make('shop3')
  await shop.state.set('sales/1', 'lamp')
  await shop.listen()
  for (const node of nodes.values()) await has(node, 'sales/1', 'lamp')
  await has(shop, 'prices/old', undefined)
  await expect.poll(() => office.store.withheldCount, PATIENCE).toBe(2)
  const listed = await fleet.say('skerry withheld --from shop3')
  expect(listed).toMatch(/^stock\/lamp\tshop3\t1\t.*\nstock\/old\tshop3\t1\t.*\n$/)
  await fleet.say('skerry withheld --release stock/lamp')
  await fleet.say('skerry withheld --drop --from shop3')
  for (const node of nodes.values()) await has(node, 'stock/lamp', 1)
  await has(shop, 'stock/old', undefined)
})

test('a new machine for a shop, and the office from a backup', { timeout: 300_000 }, async () => {
  const fleet = await Fleet.open('shop7', 'shop12')
  const { office, nodes } = fleet
  await office.state.set('prices/lamp', 10)
  await has(nodes.get('shop7')!, 'prices/lamp', 10)
  await nodes.get('shop7')!.close()
  const machine = await fleet.make('shop7', 'new-machine')
  await machine.listen()
  const ready = async () => (await fetch(`${machine.url}/readyz`)).status
  await expect.poll(ready, PATIENCE).toBe(200)
  expect((await machine.state.get('prices/lamp'))?.data).toBe(10)

  await fleet.say('skerry backup /backup/monday')
  await nodes.get('shop12')!.state.set('prices/lamp', 12)
  await has(office, 'prices/lamp', 12)
  expect(await fleet.say('skerry history --origin shop12 --since 24h')).toMatch(
    /^prices\/lamp\t.*\t12\n$/,
  )
  expect(await fleet.say('skerry get prices/lamp')).toBe('12\n')
  expect(await fleet.say('skerry history prices/lamp')).toMatch(/ shop12 +12\n.* office +10\n$/)
  expect(await fleet.say('skerry status')).toContain('shop12')
  await office.close()
  const restored = join(fleet.dir, 'restored')
  const { code } = await run(['restore', join(fleet.dir, 'monday'), '--data', restored])
  expect(code).toBe(0)
  await cp(restored, join(fleet.dir, 'office-new'), { recursive: true })
  nodes.delete('office')
  const again = await fleet.make('office', 'office-new')
  await again.listen()
  await has(again, 'prices/lamp', 12)
})

test('two machines from one image', { timeout: 300_000 }, async () => {
  const fleet = await Fleet.open('shop1', 'shop2')
  const { office, nodes } = fleet
  await office.state.set('prices/lamp', 10)
  await has(nodes.get('shop2')!, 'prices/lamp', 10)
  await nodes.get('shop2')!.close()
  await cp(join(fleet.dir, 'shop2'), join(fleet.dir, 'copy'), { recursive: true })
  await (await fleet.make('shop2')).listen()
  await expect.poll(() => office.status().sync.links.length, PATIENCE).toBe(2)

  const copy = await fleet.make('shop2', 'copy')
  await copy.state.set('sales/copy', 1)
  await copy.listen()
  await expect.poll(() => office.status().sync.clones[0]?.holders.length, PATIENCE).toBe(2)
  expect(await fleet.say('skerry status')).toMatch(/shop2: linked at .*, refused at /)
  await copy.close()
  await office.state.delete('prices/lamp')
  await forgetDeletes(office)
  await (await fleet.make('shop6', 'copy')).listen()
  await has(office, 'sales/copy', 1)
})
