import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Server } from '../../src/index.ts'
import { MAIN, SkerryCommand, run, scratchDir } from './command.ts'
import { isAlive, pidsOf } from './demo.ts'

type Status = ReturnType<Server['status']>

// Three nodes start in each of these; a busy machine takes its time.
vi.setConfig({ testTimeout: 180_000 })

test('demo stays without any input until SIGTERM, and then ends its nodes and removes their data', async () => {
  const dir = scratchDir()
  const demo = new SkerryCommand(['demo', '--port=0'], { TMPDIR: dir })
  const invited = await demo.prints('Press Enter')
  const [, url = ''] = /curl (http:\/\/\S+)\/countries\/FR/.exec(invited) ?? []
  expect((await fetch(`${url}/countries/FR`)).status).toBe(200)
  expect(invited).toContain(`Open ${url} in a browser`)
  demo.kill('SIGTERM')
  await expectCleanEnd(demo, dir)
})

test('Enter cuts and heals the link, and SIGINT ends the demo while its input is open', async () => {
  const dir = scratchDir()
  const keyboard = new PassThrough()
  const demo = new SkerryCommand(['demo', '--port=0'], { TMPDIR: dir }, keyboard)
  const [leader, north] = urlsOf(await demo.prints('Press Enter'))
  const linkedPeers = async () => {
    const { sync } = (await (await fetch(`${leader}/_skerry/status`)).json()) as Status
    return sync.links.length
  }
  const statusAtLeader = async () => (await fetch(`${leader}/countries/XA`)).status
  expect(await linkedPeers()).toBe(2)
  keyboard.write('\n')
  await demo.prints('The link is cut')
  await expect.poll(linkedPeers).toBe(0)
  await fetch(`${north}/countries/XA`, { method: 'POST', body: '{"name":"Atlantis"}' })
  expect(await statusAtLeader()).toBe(404)
  keyboard.write('\n')
  await expect.poll(statusAtLeader).toBe(200)
  demo.kill('SIGINT')
  await expectCleanEnd(demo, dir)
})

test('a demo in the background leaves the terminal alone, as reading it would suspend the demo', async (context) => {
  if (process.platform !== 'linux') context.skip("the terminal comes from Linux's `script`")
  const job = `bash -mc '"$NODE" "$MAIN" demo --port=0 & echo "job $!"; wait'`
  const env = { ...process.env, NODE: process.execPath, MAIN, TMPDIR: scratchDir() }
  const terminal = spawn('script', ['-qec', job, '/dev/null'], { env })
  const closed = once(terminal, 'close')
  let screen = ''
  terminal.stdout.on('data', (text: Buffer) => (screen += String(text)))
  onTestFinished(async () => {
    process.kill(Number(/job (\d+)/.exec(screen)![1]))
    await closed
  })
  await expect.poll(() => screen, { timeout: 170_000 }).toMatch(/to cut the/)
  expect(screen).toContain('Start the demo in the foreground')
})

test('a demo stopped half way exits 1, and ends its nodes and removes their data', async () => {
  const dir = scratchDir()
  const demo = new SkerryCommand(['demo', '--once', '--port=0'], { TMPDIR: dir })
  await demo.prints('Load')
  demo.kill('SIGTERM')
  const { code, stdout, stderr } = await demo.ending()
  expect(code).toBe(1)
  expect(stderr).toMatch(/^SKERRY_DEMO_FAILED: [^\n]+\n$/)
  expect(readdirSync(dir)).toEqual([])
  expect(pidsOf(stdout).filter(isAlive)).toEqual([])
})

test('a demo that is killed takes its nodes along', async () => {
  const demo = new SkerryCommand(['demo', '--port=0'], { TMPDIR: scratchDir() })
  const urls = urlsOf(await demo.prints('_skerry/status'))
  expect(await answering(urls)).toEqual(urls)
  demo.kill('SIGKILL')
  await demo.ending()
  await expect.poll(() => answering(urls)).toEqual([])
})

test('a demo that loses a node says so, exits 1, and ends the others', async () => {
  const dir = scratchDir()
  const demo = new SkerryCommand(['demo', '--port=0'], { TMPDIR: dir })
  const pids = pidsOf(await demo.prints('_skerry/status'))
  process.kill(pids[1]!, 'SIGKILL')
  const { code, stderr } = await demo.ending()
  expect(code).toBe(1)
  expect(stderr).toMatch(/^SKERRY_DEMO_FAILED: .*north ended: [^\n]+\n$/)
  expect(readdirSync(dir)).toEqual([])
  expect(pids.filter(isAlive)).toEqual([])
})

test('a demo whose port is taken exits 1 and says so', async () => {
  const first = new SkerryCommand(['serve', '--memory', '--json', '--port=0'])
  const { url } = JSON.parse(await first.firstLine()) as { url: string }
  const { code, stderr } = await run(['demo', '--once', `--port=${new URL(url).port}`])
  expect(code).toBe(1)
  expect(stderr).toMatch(/^SKERRY_DEMO_FAILED: .*SKERRY_LISTEN_FAILED/)
})

async function expectCleanEnd(demo: SkerryCommand, dir: string): Promise<void> {
  const { code, stdout } = await demo.ending()
  expect(code).toBe(0)
  expect(readdirSync(dir)).toEqual([])
  expect(pidsOf(stdout).filter(isAlive)).toEqual([])
}

function urlsOf(stdout: string): string[] {
  return Array.from(stdout.matchAll(/ (http:\/\/\S+) +pid /g), ([, url]) => url ?? '')
}

/** Lists the nodes that still serve. */
async function answering(urls: readonly string[]): Promise<string[]> {
  const answers = await Promise.allSettled(urls.map((url) => fetch(`${url}/healthz`)))
  return urls.filter((_, at) => answers[at]?.status === 'fulfilled')
}
