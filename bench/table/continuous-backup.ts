import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import type { Server } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { median } from '../lib/figures.ts'
import { builtPackage } from '../lib/side.ts'
import type { Row } from './row.ts'

const ROUNDS = 7
const WRITERS = 64
const WRITES = 20_000

/** An hour of constant writing, with the default of a segment in 2 s. */
const SEGMENTS = 1800
const WRITES_IN_SEGMENT = 10

const MAIN = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))

/** Measures what an encrypted continuous backup into a folder adds to a write, and the time of its restore. */
export async function* continuousBackup(): AsyncGenerator<Row> {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  try {
    const secret = await generateX25519Identity()
    writeFileSync(join(dir, 'key'), secret)
    const encryptTo = await identityToRecipient(secret)
    yield await measureWrites(dir, encryptTo)
    yield await measureRestore(dir, encryptTo)
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

async function measureWrites(dir: string, encryptTo: string): Promise<Row> {
  const { createServer } = await builtPackage()
  const backup = { to: join(dir, 'writes'), encryptTo }
  const sending = await createServer({ data: join(dir, 'sending'), port: 0, backup })
  const plain = await createServer({ data: join(dir, 'plain'), port: 0 })
  const costs = new Map([sending, plain].map((node) => [node, [] as number[]]))
  try {
    for (const node of costs.keys()) await node.listen()
    for (let round = 0; round < ROUNDS; round++) {
      for (const [node, microseconds] of costs) {
        const before = process.cpuUsage()
        await sell(node, WRITES, WRITERS)
        await untilSent(node, 100)
        const { user, system } = process.cpuUsage(before)
        microseconds.push((user + system) / WRITES)
      }
    }
  } finally {
    for (const node of costs.keys()) await node.close()
  }
  return {
    question: 'CPU of a write in the process with a continuous backup, 64 writers',
    ...{ ours: median(costs.get(sending)!), unit: 'µs' },
    peers: [{ name: 'without the backup', value: median(costs.get(plain)!) }],
    goal: { bound: '≤', value: 1.25 },
  }
}

async function measureRestore(dir: string, encryptTo: string): Promise<Row> {
  const { createServer } = await builtPackage()
  const to = join(dir, 'hour')
  // Cut each segment at once, instead of after 2 s.
  const setTimer: typeof machineEnv.setTimer = (delayMs, callback) =>
    machineEnv.setTimer(delayMs === 2000 ? 1 : delayMs, callback)
  const options = { data: join(dir, 'busy'), port: 0, backup: { to, encryptTo } }
  const node = await createServer(options, { ...machineEnv, setTimer })
  try {
    await node.listen()
    for (let segment = 0; segment < SEGMENTS; segment++) {
      await untilSent(node, 1)
      await sell(node, WRITES_IN_SEGMENT, WRITES_IN_SEGMENT)
    }
  } finally {
    await node.close()
  }
  const flags = ['--identity', join(dir, 'key'), '--data', join(dir, 'restored')]
  const startMs = performance.now()
  const answer = execFileSync(process.execPath, [MAIN, 'restore', to, ...flags], {
    encoding: 'utf8',
  })
  const seconds = (performance.now() - startMs) / 1000
  const { segments } = JSON.parse(answer) as { segments: number }
  if (segments < SEGMENTS) throw new Error(`the backup has only ${segments} segments`)
  return {
    question: 'restore of an hour of constant writing, 1,800 segments',
    ...{ ours: seconds, unit: 's' },
    goal: { bound: '≤', value: 2.5 },
  }
}

async function sell({ state }: Server, count: number, writers: number): Promise<void> {
  let left = count
  const write = async () => {
    while (left-- > 0)
      await state.push('sales/*', { till: left % 7, item: `article ${left % 900}`, cents: left })
  }
  await Promise.all(Array.from({ length: writers }, write))
}

async function untilSent(node: Server, pauseMs: number): Promise<void> {
  while (node.status().backupState?.behindMs) await sleep(pauseMs)
}
