import { median } from '../lib/figures.ts'
import { CONNECTIONS, httpRates, type Requests, sale } from '../lib/http-rates.ts'
import { startBareServer } from '../lib/http-sides.ts'
import { requestBytes } from '../lib/load.ts'
import { startNode } from '../lib/node.ts'
import { POCKETBASE, recordId, RECORDS, startPocketBase } from '../lib/pocketbase.ts'
import { isInstalled } from '../lib/program.ts'
import type { Row } from './row.ts'

const ROUNDS = 3
const SALE = sale()
const BODY = JSON.stringify(SALE)

const byPath: Requests = {
  write: (n) => requestBytes('POST', `/sales/s${n}`, BODY),
  read: (n) => requestBytes('GET', `/sales/s${n}`),
}

const byRecord: Requests = {
  write: (n) => requestBytes('POST', RECORDS, JSON.stringify({ id: recordId(n), ...SALE })),
  read: (n) => requestBytes('GET', `${RECORDS}/${recordId(n)}`),
}

/** Measures writes and reads by HTTP, under the same load as beside CouchDB. */
export async function* requests(): AsyncGenerator<Row> {
  const sides = [
    { name: 'Skerry', measure: ofNode },
    { name: 'bare node:http, in memory', measure: ofBareServer },
    ...(isInstalled(POCKETBASE) ? [{ name: 'PocketBase', measure: ofPocketBase }] : []),
  ].map((side) => ({ ...side, rounds: [] as { writes: number; reads: number }[] }))
  for (let round = 0; round < ROUNDS; round++)
    for (const { rounds, measure } of sides) rounds.push(await measure())
  const figuresOf = (kind: 'writes' | 'reads') => {
    const [ours, ...peers] = sides.map(({ name, rounds }) => ({
      name,
      value: median(rounds.map((rates) => rates[kind])),
    }))
    return { ours: ours!.value, peers, unit: 'requests/s', ratiosOnly: true }
  }
  const goal = { bound: '≥', value: 0.6 } as const
  yield {
    question: `rate of durable POST, ${CONNECTIONS} connections`,
    ...figuresOf('writes'),
    goal,
  }
  yield { question: `rate of GET, ${CONNECTIONS} connections`, ...figuresOf('reads') }
}

async function ofNode() {
  const node = await startNode()
  return measureAndStop({ ...node, port: Number(new URL(node.url).port) }, byPath)
}

async function ofBareServer() {
  return measureAndStop(await startBareServer(), byPath)
}

async function ofPocketBase() {
  const server = await startPocketBase()
  await server.createCollection()
  return measureAndStop(server, byRecord)
}

async function measureAndStop(server: { port: number; stop(): Promise<void> }, load: Requests) {
  try {
    return await httpRates(server.port, load)
  } finally {
    await server.stop()
  }
}
