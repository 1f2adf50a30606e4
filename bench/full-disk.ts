/**
 * Does a node lose anything that it acknowledged when its disk fills up at a random moment, is freed, and the node is
 * killed and started again? State and events, `ROUNDS` times (200), by limits on the size of its files.
 * The goal is 0 lost; each round acknowledges writes before the disk is full and again after it was freed.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

const ROUNDS = Number(process.env['ROUNDS'] ?? 200)
const command = fileURLToPath(new URL('../dist/src/cli/main.js', import.meta.url))
const data = mkdtempSync(join(tmpdir(), 'skerry-full-disk-'))
const flags = ['--cluster', 'disk', '--replication-factor', '1', '--log-level', 'fatal']

/** Paths with their newest acknowledged number, and keys of events. */
const values = new Map<string, number>()
const events = new Set<string>()
let url = ''
let isLimited = false
let written = 0
let acknowledged = 0

async function start(): Promise<ChildProcess> {
  const args = [command, 'serve', '--json', '--port', '0', '--data', data, ...flags]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const [line] = (await once(createInterface(child.stdout), 'line')) as [string]
  url = (JSON.parse(line) as { url: string }).url
  return child
}

async function post(path: string, body: unknown): Promise<string | undefined> {
  const signal = AbortSignal.timeout(10_000)
  try {
    const answer = await fetch(url + path, { method: 'POST', body: JSON.stringify(body), signal })
    const text = await answer.text()
    return answer.ok ? text : undefined
  } catch {
    return undefined
  }
}

/** One entry and one event; false if either was refused. */
async function write(): Promise<boolean> {
  const number = ++written
  const path = `/rows/${number % 500}`
  const padding = 'x'.repeat(Math.floor(Math.random() * 20_000))
  const entry = await post(path, { number, padding })
  if (entry !== undefined) values.set(path, number)
  const event = await post('/_skerry/events', { number })
  if (event !== undefined) events.add((JSON.parse(event) as { key: string }).key)
  acknowledged += Number(entry !== undefined) + Number(event !== undefined)
  return entry !== undefined && event !== undefined
}

async function writeUntilRefused(): Promise<true> {
  while (isLimited && (await write()));
  return true
}

function limitFiles(pid: number, bytes: number | 'unlimited'): void {
  isLimited = bytes !== 'unlimited'
  execFileSync('prlimit', [`--pid=${pid}`, `--fsize=${bytes}:unlimited`])
}

const logBytes = (): number => statSync(join(data, 'data.sqlite-wal')).size

/** Counts the acknowledged entries and events that are gone, or older than acknowledged. */
async function lost(): Promise<number> {
  let count = 0
  for (const [path, number] of values) {
    const answer = await fetch(url + path)
    const found = answer.ok ? ((await answer.json()) as { data: { number: number } }) : undefined
    if (found === undefined || found.data.number < number) count++
  }
  const text = await (await fetch(`${url}/_skerry/events`)).text()
  for (const key of events) if (!text.includes(key)) count++
  return count
}

let node = await start()
let losses = 0
for (let round = 1; round <= ROUNDS; round++) {
  for (let i = 0; i < 5; i++) if (!(await write())) throw new Error('refused with room on the disk')
  limitFiles(node.pid!, logBytes() + Math.floor(Math.random() * 100_000))
  // A write waits for the disk before it is refused. Most rounds free the disk during that wait.
  const refused = writeUntilRefused()
  while ((await fetch(`${url}/readyz`)).ok && !(await Promise.race([refused, sleep(20)])));
  if (round % 10 === 0) await refused
  limitFiles(node.pid!, 'unlimited')
  await refused
  while (!(await fetch(`${url}/readyz`)).ok) await sleep(20)
  let after = 0
  while (after < 5) if (await write()) after++
  node.kill('SIGKILL')
  await once(node, 'exit')
  node = await start()
  losses += await lost()
  if (round % 10 === 0 || losses > 0)
    console.log(`${round} rounds, ${acknowledged} acknowledged writes, ${losses} lost`)
  if (losses > 0) break
}
node.kill('SIGTERM')
await once(node, 'exit')
rmSync(data, { recursive: true })
console.log(`${losses} of ${values.size} entries and ${events.size} events lost`)
process.exitCode = losses === 0 ? 0 : 1
