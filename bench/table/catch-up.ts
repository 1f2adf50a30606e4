import { median } from '../lib/figures.ts'
import { inStep, type ServedNode, startNode, untilStatus } from '../lib/node.ts'
import { Relay } from '../lib/relay.ts'
import type { Row } from './row.ts'

const ROUNDS = 3
const ENTRIES = 20_000
const BATCH = 1000
const TEXT = 'x'.repeat(180)

/** Each status costs the node some of its time. */
const ASK_MS = 20

/** Measures how long a node takes to store what its leader wrote while their link was cut. */
export async function* catchUp(): AsyncGenerator<Row> {
  const seconds: number[] = []
  for (let round = 0; round < ROUNDS; round++) seconds.push(await secondsAfterCut())
  const question = 'catch-up after a disconnection, from the new connection'
  yield { question, entries: ENTRIES, ours: median(seconds), unit: 's' }
}

/** Both nodes are new, so V8 has not compiled their code yet. */
async function secondsAfterCut(): Promise<number> {
  const leader = await startNode('--id', 'leader')
  const relay = new Relay(() => Number(new URL(leader.url).port))
  await relay.open()
  const follower = await startNode('--id', 'follower', '--leader', `http://127.0.0.1:${relay.port}`)
  await untilStatus(follower, inStep, ASK_MS)
  await relay.cut()
  for (let from = 0; from < ENTRIES; from += BATCH) await writeBatch(leader, from)
  await relay.open()
  await untilStatus(follower, ({ seq }) => seq >= ENTRIES, ASK_MS)
  const seconds = (performance.now() - relay.firstConnectionAt!) / 1000
  await follower.stop()
  await relay.cut()
  await leader.stop()
  return seconds
}

async function writeBatch({ url }: ServedNode, from: number): Promise<void> {
  const writes = Array.from({ length: BATCH }, (_, at) => {
    return { op: 'set', path: `rows/${from + at}`, data: { n: from + at, text: TEXT } }
  })
  const body = JSON.stringify(writes)
  const answer = await fetch(`${url}/_skerry/batch`, { method: 'POST', body })
  const text = await answer.text()
  if (!answer.ok) throw new Error(text)
}
