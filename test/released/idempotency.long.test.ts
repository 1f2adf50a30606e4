import { expect, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { startClockAt } from './clock.ts'
import { countingDirectory } from './directory.ts'
import { COMMON, listening } from './stored.ts'

/** A few minutes after 0.3.0 stored the keys, which expire. */
const THEN_MS = Date.parse('2027-01-05T15:15Z')

const sale = { op: 'push', path: 'sales/*', data: 1 }
const at = (op: string, path: string) => ({ op, path, data: { n: 1 } })

/** All under one key, which 0.3.0 allows at different paths. */
const BATCHES = [
  [at('set', 'x/1')],
  [at('set', 'x/2'), { op: 'delete', path: 'x/none' }],
  [at('add', 'x/3')],
  [at('add', 'x/4')],
  [sale, at('add', 'x/5')],
]

/** How 0.3.0 has answered their repetition: the status, and whether it was a replay. */
const REPEATS = ['200 true', '200 true', '200 true', '200 true', '409 null']

async function answersOf({ url }: { url: string }): Promise<string[]> {
  const answers: string[] = []
  for (const batch of BATCHES) {
    const { status, headers } = await fetch(`${url}/_skerry/batch`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': 'order-17' },
      body: JSON.stringify(batch),
    })
    answers.push(`${status} ${headers.get('idempotent-replayed')}`)
  }
  return answers
}

test('batches under a key that 0.3.0 has stored are answered as it does, and write nothing', async () => {
  startClockAt(THEN_MS)
  const data = await countingDirectory('batches', '26987e77')
  const node = await listening(createServer({ ...COMMON, data }))
  const { seq } = node.store
  for (let tries = 0; tries < 2; tries++) expect(await answersOf(node)).toEqual(REPEATS)
  expect(node.store.seq).toBe(seq)
})
