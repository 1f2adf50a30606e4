import { inStep, type ServedNode, startNode, untilStatus } from '../lib/node.ts'
import type { DataSet, Row } from './row.ts'

/** Each status costs the node some of its time. */
const ASK_MS = 50

/** Measures how fast a new node fetches all that its leader holds. */
export async function* firstSync({ entries, node }: DataSet): AsyncGenerator<Row> {
  const ours = await syncRate(node, entries)
  yield { question: 'first sync of a new node', entries, ours, unit: 'entries/s' }
}

async function syncRate(leader: ServedNode, entries: number): Promise<number> {
  const follower = await startNode('--id', 'follower', '--leader', leader.url)
  const start = performance.now()
  await untilStatus(follower, (status) => inStep(status) && status.seq >= entries, ASK_MS)
  const seconds = (performance.now() - start) / 1000
  await follower.stop()
  return entries / seconds
}
