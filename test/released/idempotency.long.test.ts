import { expect, test } from 'vitest'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { releasedBuild } from './builds.ts'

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
  const [{ createServer }, data] = [await releasedBuild('26987e77'), await directory()]
  const old = await createServer({ data, port: 0 })
  let repeats: string[]
  try {
    await old.listen()
    for (const path of ['x/3', 'x/4', 'x/5']) await old.state.set(path, { n: 0 })
    expect(await answersOf(old)).toEqual(BATCHES.map(() => '200 null'))
    repeats = await answersOf(old)
  } finally {
    await old.close()
  }
  const node = await runningNode({ memory: false, data })
  const { seq } = node.store
  for (let tries = 0; tries < 2; tries++) expect(await answersOf(node)).toEqual(repeats)
  expect(node.store.seq).toBe(seq)
})
