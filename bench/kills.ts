/**
 * Does a node lose anything that it acknowledged when it is killed at a random moment? Eight clients overwrite entries,
 * `ROUNDS` times (100). Large entries let kills fall into checkpoints too. The goal is 0 lost, and no damage.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { startNode } from './lib/node.ts'

const ROUNDS = Number(process.env['ROUNDS'] ?? 100)
const CLIENTS = 8
const PATHS_EACH = 10

/** Paths with their newest acknowledged number. */
const values = new Map<string, number>()
let written = 0
let acknowledged = 0

/** Writes until the node is gone. */
async function write(url: string, client: number): Promise<void> {
  for (;;) {
    const number = ++written
    const path = `rows/${client}-${number % PATHS_EACH}`
    const padding = `${number} `.repeat(Math.random() < 0.3 ? 80_000 : 30)
    const request = { method: 'POST', body: JSON.stringify({ number, padding }) }
    const answer = await fetch(`${url}/${path}`, request).catch(() => undefined)
    if (answer === undefined) return
    if (!answer.ok) throw new Error(await answer.text())
    values.set(path, number)
    acknowledged++
  }
}

let node = await startNode()
for (let round = 1; round <= ROUNDS; round++) {
  const writers = Array.from({ length: CLIENTS }, (_, client) => write(node.url, client))
  const enough = acknowledged + Math.random() * 200
  while (acknowledged < enough) await sleep(Math.random() * 20)
  node = await node.restart('SIGKILL')
  await Promise.all(writers)
  for (const [path, number] of values) {
    const { data } = (await (await fetch(`${node.url}/${path}`)).json()) as {
      data?: { number: number }
    }
    if ((data?.number ?? 0) < number) throw new Error(`round ${round} lost ${path} in ${node.dir}`)
  }
  const { lostWrites } = (await (await fetch(`${node.url}/_skerry/status`)).json()) as {
    lostWrites?: string
  }
  if (lostWrites) throw new Error(`round ${round}: ${lostWrites}`)
  if (round % 10 === 0) console.log(`${round} rounds`)
}
await node.stop()
console.log(`${ROUNDS} kills, ${acknowledged} acknowledged writes, none lost`)
