/** Measures a dashboard search among 100,000 entries on a disk, and its longest turn of the event loop. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from '../src/index.ts'

const ENTRIES = 100_000
const BATCH = 1000
const RUNS = 3

const SEARCHES = [
  'filter=walnut',
  'filter=coffee+dark',
  'filter=stock<5',
  'sort=-changed',
  'sort=data.price',
]

const data = await mkdtemp(join(tmpdir(), 'skerry-search-'))
const node = await createServer({ data, port: 0 })
try {
  await node.listen()
  for (let first = 0; first < ENTRIES; first += BATCH) {
    await node.state.batch(Array.from({ length: BATCH }, (_, n) => article(first + n)))
  }
  const rows = { 'the store alone': await median(() => node.store.visit('**', () => undefined)) }
  for (const search of SEARCHES)
    Object.assign(rows, { [search]: await median(() => browse(search)) })
  console.table(rows)
} finally {
  await node.close()
  await rm(data, { recursive: true })
}

function article(n: number) {
  const name = `${n % 3 === 0 ? 'Dark' : 'Mild'} coffee no. ${n}`
  const note = n % 5000 === 0 ? 'May contain walnuts' : 'Keep cool and dry'
  const value = {
    name,
    price: ((n * 7919) % 5000) / 100,
    stock: n % 90,
    supplier: 'Harbour Foods',
    note,
  }
  return { op: 'set', path: `articles/${n}`, data: value } as const
}

async function browse(search: string): Promise<void> {
  const answer = await (await fetch(`${node.url}/?api=browse&${search}`)).text()
  if (!answer.includes('articles/')) throw new Error(`${search} found nothing: ${answer}`)
}

async function median(work: () => Promise<unknown>) {
  const runs = []
  for (let run = 0; run < RUNS; run++) runs.push(await measure(work))
  return runs.sort((a, b) => a.processorMs - b.processorMs)[RUNS >> 1]!
}

/** Turns of the event loop are measured in processor time, so that other programs on the machine don't count. */
async function measure(work: () => Promise<unknown>) {
  const [startMs, usedMs] = [performance.now(), processorMs()]
  let [turnMs, longestTurnMs] = [usedMs, 0]
  const timer = setInterval(() => {
    longestTurnMs = Math.max(longestTurnMs, processorMs() - turnMs)
    turnMs = processorMs()
  }, 1)
  await work().finally(() => clearInterval(timer))
  return {
    wallMs: Math.round(performance.now() - startMs),
    processorMs: processorMs() - usedMs,
    longestTurnMs,
  }
}

function processorMs(): number {
  const { user, system } = process.cpuUsage()
  return Math.round((user + system) / 1000)
}
