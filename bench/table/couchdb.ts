import { ask, COUCHDB, startCouchDb } from '../lib/couchdb.ts'
import { median } from '../lib/figures.ts'
import { CONNECTIONS, ENTRIES, httpRates, type Requests, sale } from '../lib/http-rates.ts'
import { elapsed, requestBytes } from '../lib/load.ts'
import { startNode } from '../lib/node.ts'
import { residentBytes } from '../lib/process.ts'
import { pathOf } from '../lib/program.ts'
import type { Row } from './row.ts'

const BATCH = 1000
const ROUNDS = 3
const SINGLE_WRITES = 60
const POLL_MS = 50
const MAX_SYNC_MS = 300_000

const QUESTIONS = {
  sync: { question: `first sync of ${ENTRIES.toLocaleString('en')} entries`, unit: 's' },
  seen: { question: "write at the office → in the shop's feed, p50", unit: 'ms' },
  writes: { question: `durable writes over ${CONNECTIONS} connections`, unit: 'per second' },
  reads: { question: `reads over ${CONNECTIONS} connections`, unit: 'per second' },
  memory: { question: 'memory at the start', unit: 'MB' },
}

type Figures = Record<keyof typeof QUESTIONS, number>

interface Server {
  readonly port: number
  readonly pid: number
  stop(): Promise<void>
}

interface FeedPage {
  readonly ids: string[]
  readonly cursor: string
}

/** One product as an office and a shop, with the entries below `sales`. */
interface Product {
  /** The HTTP method that writes an entry. */
  readonly method: string
  start(): Promise<Server>
  writeAll(server: Server, ids: readonly string[]): Promise<unknown>
  /** Starts a server that replicates the office from now on. */
  follow(office: Server): Promise<Server>
  isInSync(shop: Server): Promise<boolean>
  /** Waits for changes after a cursor. Without one, returns the end of the feed. */
  changes(server: Server, after?: string): Promise<FeedPage>
}

const urlOf = ({ port }: Server) => `http://127.0.0.1:${port}`

async function node(...options: string[]): Promise<Server> {
  const started = await startNode(...options)
  return { ...started, port: Number(new URL(started.url).port) }
}

const skerry: Product = {
  method: 'POST',
  start: node,
  writeAll(server, ids) {
    const writes = ids.map((id) => ({ op: 'set', path: `sales/${id}`, data: sale() }))
    return ask(server, 'POST', '_skerry/batch', writes)
  },
  follow: (office) => node('--leader', urlOf(office), '--wait-for-sync'),
  async isInSync(shop) {
    if (!(await fetch(`${urlOf(shop)}/readyz`, { method: 'HEAD' })).ok) return false
    return (await ask<{ count: number }>(shop, 'GET', 'sales/*?count')).count === ENTRIES
  },
  async changes(server, after) {
    type Page = { changes: { path: string }[]; cursor: string; more: boolean }
    const read = (query: string) => ask<Page>(server, 'GET', `_skerry/feed/sales/*?${query}`)
    let page = await read(after === undefined ? 'waitMs=0' : `waitMs=10000&after=${after}`)
    while (after === undefined && page.more) page = await read(`waitMs=0&after=${page.cursor}`)
    return { ids: page.changes.map(({ path }) => path.slice('sales/'.length)), cursor: page.cursor }
  },
}

const couchDb: Product = {
  method: 'PUT',
  start: () => startCouchDb('sales'),
  writeAll: (server, ids) =>
    ask(server, 'POST', 'sales/_bulk_docs', { docs: ids.map((_id) => ({ _id, ...sale() })) }),
  async follow(office) {
    const shop = await startCouchDb('sales')
    const [source, target] = [office, shop].map((each) => `${urlOf(each)}/sales`)
    await ask(shop.admin, 'POST', '_replicate', { source, target, continuous: true })
    return shop
  },
  isInSync: async (shop) =>
    (await ask<{ doc_count: number }>(shop, 'GET', 'sales')).doc_count === ENTRIES,
  async changes(server, after) {
    type Page = { results: { id: string }[]; last_seq: string }
    const query = after === undefined ? 'since=now' : `feed=longpoll&since=${after}`
    const page = await ask<Page>(server, 'GET', `sales/_changes?${query}`)
    return { ids: page.results.map(({ id }) => id), cursor: page.last_seq }
  },
}

/** Measures an office and a shop, as nodes and as CouchDB servers, in turns. */
export async function* besideCouchDb(): AsyncGenerator<Row> {
  const [ours, theirs] = [[] as Figures[], [] as Figures[]]
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await measure(skerry))
    if (pathOf(COUCHDB)) theirs.push(await measure(couchDb))
  }
  for (const name of Object.keys(QUESTIONS) as (keyof Figures)[]) {
    const of = (rounds: Figures[]) => median(rounds.map((figures) => figures[name]))
    const peers = theirs.length > 0 ? [{ name: 'CouchDB', value: of(theirs) }] : []
    yield { section: 'couchdb', ...QUESTIONS[name], ours: of(ours), peers }
  }
}

async function measure(product: Product): Promise<Figures> {
  const office = await product.start()
  try {
    const memory = residentBytes(office.pid) / 1e6
    for (let from = 0; from < ENTRIES; from += BATCH) {
      const ids = Array.from({ length: BATCH }, (_, at) => `s${from + at}`)
      await product.writeAll(office, ids)
    }
    const shop = await product.follow(office)
    const replication = await replicate(product, office, shop)
    await shop.stop()
    const body = JSON.stringify(sale())
    const requests: Requests = {
      write: (n) => requestBytes(product.method, `/sales/s${n}`, body),
      read: (n) => requestBytes('GET', `/sales/s${n}`),
    }
    return { ...replication, ...(await httpRates(office.port, requests, ENTRIES)), memory }
  } finally {
    await office.stop()
  }
}

async function replicate(product: Product, office: Server, shop: Server) {
  const began = performance.now()
  while (!(await product.isInSync(shop))) {
    if (performance.now() - began > MAX_SYNC_MS) throw new Error('the first sync does not end')
    await elapsed(POLL_MS)
  }
  const sync = (performance.now() - began) / 1000
  let page = await product.changes(shop)
  const delays: number[] = []
  for (let n = 0; n < SINGLE_WRITES; n++) {
    const arrival = async () => {
      do page = await product.changes(shop, page.cursor)
      while (!page.ids.includes(`n${n}`))
    }
    const arrived = arrival()
    // Let the request begin to wait.
    await elapsed(20)
    const written = performance.now()
    await Promise.all([ask(office, product.method, `sales/n${n}`, sale()), arrived])
    delays.push(performance.now() - written)
  }
  return { sync, seen: median(delays) }
}
