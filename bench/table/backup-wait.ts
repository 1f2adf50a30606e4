import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import type { Reads } from '../../src/index.ts'
import { median } from '../lib/figures.ts'
import { builtPackage } from '../lib/side.ts'
import { startSlowBucket } from '../lib/slow-bucket.ts'
import type { Row } from './row.ts'

const DELAY_MS = 50
const CALLS = 100

const bill = {
  async run(read: Reads) {
    const last = ((await read.get<{ last: number }>('numbers'))?.data.last ?? 0) + 1
    return { result: last, writes: [{ op: 'set', path: 'numbers', data: { last } }] as const }
  },
}

/** Measures the time of a call by REST that waits for an encrypted continuous backup in a distant bucket. */
export async function* backupWait(): AsyncGenerator<Row> {
  const bucket = await startSlowBucket(DELAY_MS)
  const { env } = process
  process.env = { ...env, ...bucket.environment }
  try {
    yield {
      question: `a call that waits for a bucket with ${DELAY_MS} ms of delay`,
      ours: await measureCall('actions'),
      unit: 'ms',
      peers: [
        { name: 'the delay', value: DELAY_MS },
        { name: "with wait: 'never'", value: await measureCall('never') },
      ],
      goal: { bound: '≤', value: 1.5 },
    }
  } finally {
    process.env = env
    bucket.close()
  }
}

async function measureCall(wait: 'actions' | 'never'): Promise<number> {
  const { createServer } = await builtPackage()
  const data = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const encryptTo = await identityToRecipient(await generateX25519Identity())
  const backup = { to: `s3://bench/${wait}`, encryptTo, wait }
  const node = await createServer({ data, port: 0, backup, actions: { 'bill/*': bill } })
  try {
    await node.listen()
    while (node.status().backupState?.behindMs) await sleep(10)
    const times: number[] = []
    for (let number = 1; number <= CALLS; number++) {
      const startMs = performance.now()
      const response = await fetch(`${node.url}/bill/*`, { method: 'POST', body: '{}' })
      const { result } = (await response.json()) as { result: number }
      times.push(performance.now() - startMs)
      if (result !== number) throw new Error(`the call ${number} has got ${result}`)
    }
    return median(times)
  } finally {
    await node.close()
    rmSync(data, { recursive: true })
  }
}
