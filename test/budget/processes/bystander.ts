/** Another caller of a node. It reads and writes one small entry again and again, and reports its longest waits. */
import { existsSync, readFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { Agent, request } from 'node:http'
import { cpus } from 'node:os'
import type { Waits } from '../bystander.ts'

const url = `${process.argv[2]}/bystander`
const agent = new Agent({ keepAlive: true })
const NO_WAITS: Waits = { readMs: 0, writeMs: 0, quietMs: 0, syncMs: 0 }
let waits = { ...NO_WAITS }

/** The times of the node's event loop, and of its Redis if it has one. */
const threadTimes = process.argv
  .slice(4)
  .map((pid) => `/proc/${pid}/schedstat`)
  .filter(existsSync)
const cores = cpus().length

/**
 * Sums the time for which each of those threads was ready but had no processor. Linux counts its wait for a core, and
 * the hundredths of a second that the host of a virtual machine took from all cores.
 */
function withheldMs(): number[] {
  const field = (file: string, at: number) => Number(readFileSync(file, 'latin1').split(/ +/)[at])
  return threadTimes.map((file) => field(file, 1) / 1e6 + (10 * field('/proc/stat', 8)) / cores)
}

function send(method: string, body?: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, agent }, (response) => {
      if (response.statusCode === 200) response.on('end', resolve).resume()
      else reject(new Error(`${method} of the bystander got ${response.statusCode}`))
    })
    sent.on('error', reject).end(body)
  })
}

async function measure(
  wait: 'readMs' | 'writeMs',
  ask: (count: number) => Promise<void>,
): Promise<never> {
  for (let count = 0; ; count++) {
    const [beforeMs, fromMs] = [withheldMs(), performance.now()]
    await ask(count)
    const tookMs = performance.now() - fromMs
    waits[wait] = Math.max(waits[wait], tookMs)
    // Subtract only the longest of those times, since they may overlap.
    const lostMs = Math.max(0, ...withheldMs().map((ms, at) => ms - beforeMs[at]!))
    waits.quietMs = Math.max(waits.quietMs, tookMs - lostMs)
    await pause()
  }
}

/** Syncs a page of the bystander's own again and again. That tells a stalled disk from a slow node. */
async function probeDisk(): Promise<never> {
  const [file, page] = [await open(process.argv[3]!, 'w'), Buffer.alloc(4096)]
  for (;;) {
    const fromMs = performance.now()
    await file.write(page, 0, page.length, 0)
    await file.datasync()
    waits.syncMs = Math.max(waits.syncMs, performance.now() - fromMs)
    await pause()
  }
}

/** Paces the bystander, so that it is no load of its own. */
function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 20))
}

await send('POST', '0')
void probeDisk()
void measure('readMs', () => send('GET'))
void measure('writeMs', (count) => send('POST', String(count)))
process.on('message', () => {
  process.send!(waits satisfies Waits)
  waits = { ...NO_WAITS }
})
process.on('disconnect', () => process.exit())
process.send!('ready')
