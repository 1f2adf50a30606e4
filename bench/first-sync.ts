/** Measures the time and bytes of a first sync. Two processes, both disks durable. */
import { randomBytes } from 'node:crypto'
import { inStep, startNode, untilStatus } from './lib/node.ts'

const ENTRIES = 50_000

function row(n: number): string {
  return JSON.stringify({ n, padding: randomBytes(85).toString('hex') })
}

async function ours(): Promise<{ perSecond: number; bytesEach: number }> {
  const leader = await startNode('--id', 'leader')
  let next = 0
  const writer = async (): Promise<void> => {
    while (next < ENTRIES) {
      const n = next++
      await fetch(`${leader.url}/rows/${n}`, { method: 'POST', body: row(n) })
    }
  }
  await Promise.all(Array.from({ length: 64 }, writer))
  const start = performance.now()
  const follower = await startNode('--id', 'follower', '--leader', leader.url)
  const started = performance.now() - start
  let bytes = 0
  await untilStatus(follower, (status) => {
    bytes = status.sync.links[0]?.bytesReceived ?? 0
    return inStep(status) && status.seq >= ENTRIES
  })
  const seconds = (performance.now() - start - started) / 1000
  await follower.stop()
  await leader.stop()
  return { perSecond: ENTRIES / seconds, bytesEach: bytes / ENTRIES }
}

const { perSecond, bytesEach } = await ours()
console.log(
  `first sync of ${ENTRIES.toLocaleString('en')} entries: ${Math.round(perSecond)} a second`,
)
console.log(`bytes on the link for each entry of about 190 characters: ${Math.round(bytesEach)}`)
