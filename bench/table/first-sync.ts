import { inStep, type ServedNode, startBuild, untilStatus } from '../lib/node.ts'
import { figure } from './print.ts'
import { besideEarlier, type DataSet, type Row } from './row.ts'

/** Each status costs the node some of its time. */
const ASK_MS = 50

/** Measures how fast a new node fetches all that its leader holds. */
export async function* firstSync({ entries, node, earlier }: DataSet): AsyncGenerator<Row> {
  const ours = await syncRate(node, entries)
  const row = { question: 'first sync of a new node', entries, ours, unit: 'entries/s' }
  yield {
    ...(earlier
      ? besideEarlier(row, await syncRate(earlier, entries), { bound: '≥', value: 1 })
      : row),
    headline: `A new node fetches ${entries.toLocaleString('en')} entries in ${figure(entries / ours)} seconds.`,
  }
}

async function syncRate(leader: ServedNode, entries: number): Promise<number> {
  const follower = await startBuild(leader.command, '--id', 'follower', '--leader', leader.url)
  const start = performance.now()
  await untilStatus(follower, (status) => inStep(status) && status.seq >= entries, ASK_MS)
  const seconds = (performance.now() - start) / 1000
  await follower.stop()
  return entries / seconds
}
