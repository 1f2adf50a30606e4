import { randomBytes } from 'node:crypto'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { NodeStatus } from '../../../src/index.ts'
import { freePort } from '../../support/free-port.ts'
import { read } from '../../repo/sources.ts'
import { scratchDir, serve, type Serving, SkerryCommand } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'

const page = read('docs/operate/fleet.md')
const PATIENCE = { timeout: 60_000 }

/** Runs a command of the page, with the address that a test can use. */
async function say(command: string, on: Serving, address: string): Promise<string> {
  expect(page).toContain(`\n${command}\n`)
  const [, ...words] = command.replace('https://office2.example.com', address).split(' ')
  const { code, stdout, stderr } = await run(words, { SKERRY_URL: on.url })
  expect([code, stderr]).toEqual([0, ''])
  return stdout
}

async function leaderOf({ url }: Serving): Promise<string | undefined> {
  const { sync } = (await (await fetch(`${url}/_skerry/status`)).json()) as NodeStatus
  return sync.links.find(({ open }) => open)?.url
}

async function stop({ command }: Serving): Promise<void> {
  command.kill('SIGTERM')
  expect((await command.ending()).code).toBe(0)
}

test(
  'a leader with five followers moves to a new address by one command',
  { timeout: 120_000 },
  async () => {
    const dir = scratchDir()
    const secret = `--secret-file=${join(dir, 'secret')}`
    writeFileSync(join(dir, 'secret'), randomBytes(32).toString('hex'))
    const office = await serve(`--data=${join(dir, 'office')}`, '--id=office', secret)
    const start = (id: string) =>
      serve(`--data=${join(dir, id)}`, `--id=${id}`, `--leader=${office.url}`, secret)
    const shops = await Promise.all(['shop1', 'shop2', 'shop3', 'shop4', 'shop5'].map(start))
    const everywhere = async (url: string): Promise<void> => {
      for (const shop of shops) await expect.poll(() => leaderOf(shop), PATIENCE).toBe(url)
    }
    await everywhere(office.url)

    const port = await freePort()
    const address = `http://127.0.0.1:${port}`
    await say('skerry leader --moves-to https://office2.example.com', office, address)
    const known = () => say('skerry leader', office, address)
    await expect.poll(known, PATIENCE).toContain(`${address}, as 5 of 5 nodes know`)
    expect((await run(['status'], { SKERRY_URL: shops[0]!.url })).stdout).toMatch(
      new RegExp(`^leader +moves to ${address}$`, 'm'),
    )
    // One of them is restarted before the move, with the old address in its options.
    await stop(shops[4]!)
    shops[4] = await start('shop5')
    await everywhere(office.url)

    await stop(office)
    renameSync(join(dir, 'office'), join(dir, 'moved'))
    const flags = [`--data=${join(dir, 'moved')}`, `--port=${port}`, '--id=office', secret]
    const moved = new SkerryCommand(['serve', '--json', ...flags])
    await moved.firstLine()
    await everywhere(address)
    expect((await run(['status'], { SKERRY_URL: shops[0]!.url })).stdout).toContain('has moved to')
    const alone = await run(['leader', '--moves-to', address], { SKERRY_URL: shops[0]!.url })
    expect(alone.stdout).toContain('but no node follows this one')
    const write = await run(['set', 'sales/1', '7'], { SKERRY_URL: shops[4].url })
    expect(write.code).toBe(0)
    const got = () => run(['get', 'sales/1'], { SKERRY_URL: address })
    await expect.poll(async () => (await got()).stdout, PATIENCE).toBe('7\n')

    // A shop that missed all this is told by hand, and needs no restart.
    const late = await start('shop6')
    await say('skerry leader https://office2.example.com', late, address)
    await expect.poll(() => leaderOf(late), PATIENCE).toBe(address)
  },
)
