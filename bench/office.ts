/**
 * What does a region cost? Two servers share a store on PostgreSQL. Each shop has a token and a key of its own, and
 * is linked over a real socket. The shops share one process, keep their data in memory, and serve no HTTP.
 * Prints the table of docs/operate/regions.md, and with `--write` puts it there. `SHOPS=50,500` are the sizes.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { cpus, loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { PING_INTERVAL_MS } from '../src/sync/link/wire.ts'
import { freePort } from '../test/support/free-port.ts'
import { PostgresServer, sql } from '../test/features/postgres/server.ts'
import { until } from '../test/support/redis-server.ts'
import { median } from './lib/figures.ts'
import { type ServedNode, startNode } from './lib/node.ts'
import { cpuSeconds, heldBytes } from './lib/process.ts'
import { leads, openShop, post, priceEverywhere, type Shop, writeTokens } from './lib/region.ts'

const SIZES = (process.env['SHOPS'] ?? '50,500').split(',').map(Number)
const PAGE = new URL('../docs/operate/regions.md', import.meta.url)
const LIMIT_MS = 600_000

/** The sales that each shop brings to its first link, and the prices that it gets then. */
const ENTRIES = 20

/** The pace of the measured sales. Each has a commit to itself, which is the dearest way. */
const SALES_PER_SECOND = 20

const SALE = JSON.stringify({ name: 'x'.repeat(188) })

/** Seconds of processor time of the leading server, the other one, and PostgreSQL, while `work` runs. */
async function costOf(servers: readonly ServedNode[], url: string, work: () => Promise<unknown>) {
  const backends = await sql<{ pid: number }>(
    url,
    'SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()',
  )
  const living = () => backends.filter(({ pid }) => existsSync(`/proc/${pid}`))
  const before = new Map([...servers, ...living()].map(({ pid }) => [pid, cpuSeconds(pid)]))
  const fromMs = performance.now()
  await work()
  const seconds = (performance.now() - fromMs) / 1000
  const used = ({ pid }: { pid: number }) => cpuSeconds(pid) - before.get(pid)!
  return {
    seconds,
    used: [...servers.map(used), living().reduce((sum, one) => sum + used(one), 0)],
  }
}

async function measure(url: string, size: number): Promise<Record<string, string>> {
  const folder = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const ids = Array.from({ length: size }, (_, n) => `shop-${n}`)
  const options = ['--postgres', url, '--postgres-name', `of-${size}`]
  options.push('--token-file', writeTokens(folder, ids))
  const [first, port] = [await startNode(...options), await freePort()]
  for (let n = 0; n < ENTRIES; n++) await post(first, `prices/article-${n}`, 0)
  const shops: Shop[] = []
  let sales = 0
  const sell = ({ store }: Shop) =>
    store.write([{ path: `sales/${store.nodeId}/${sales++}`, decide: () => SALE }])
  const allSalesArrived = async () => {
    const count = `SELECT count(*) FROM skerry.entries WHERE store = 'of-${size}' AND path LIKE 'sales/%'`
    while (Number((await sql(url, count))[0]!['count']) < sales) await pause(50)
  }
  for (const id of ids) {
    const shop = await openShop(id, first.url, `http://127.0.0.1:${port}`)
    await Promise.all(Array.from({ length: ENTRIES }, () => sell(shop)))
    shop.sync.start()
    shops.push(shop)
    // Shops open one after another. The takeover below has them all dial at once.
    if (shops.length % 25 === 0) await allSalesArrived()
  }
  await allSalesArrived()
  const second = await startNode(...options, '--port', `${port}`)
  const servers = [first, second]
  const priceMs = []
  for (let price = 1; price <= 3; price++) priceMs.push(await priceEverywhere(first, shops, price))

  // Each measure spans one round of pings. The first round still saves how far the shops have come.
  await pause(PING_INTERVAL_MS)
  const rest = await costOf(servers, url, () => pause(PING_INTERVAL_MS))
  const count = (SALES_PER_SECOND * PING_INTERVAL_MS) / 1000
  const busy = await costOf(servers, url, async () => {
    const fromMs = performance.now()
    for (let n = 1; n <= count; n++) {
      await sell(shops[n % size]!)
      await pause(Math.max(0, fromMs + (1000 * n) / SALES_PER_SECOND - performance.now()))
    }
  })
  await allSalesArrived()
  const unshared = await costOf(servers, url, async () => {
    for (let n = 0; n < count; n++) await post(first, `notes/${n}`, n)
  })
  const memory = servers.map(({ pid }) => heldBytes(pid))

  if (!(await leads(first))) throw new Error('a server lost its lease; the machine is too busy')
  const [fromMs, cpuBefore] = [performance.now(), cpuSeconds(second.pid)]
  process.kill(first.pid, 'SIGKILL')
  await until(() => leads(second), 'the takeover', LIMIT_MS)
  await priceEverywhere(second, shops, 6)
  const backSeconds = (performance.now() - fromMs) / 1000
  const backCpu = cpuSeconds(second.pid) - cpuBefore

  await Promise.all(shops.map(({ sync }) => sync.stop()))
  await second.stop()
  for (const each of [folder, first.dir]) rmSync(each, { recursive: true })
  const each = (values: number[], digits: number, unit: string) =>
    `${values.map((value) => value.toFixed(digits)).join(' / ')} ${unit}`
  const atRest = rest.used.map((used) => used / rest.seconds)
  const msForEach = ({ used, seconds }: typeof rest) =>
    used.map((all, at) => (1000 * (all - atRest[at]! * seconds)) / count)
  return {
    'memory: leading server / other server': each(
      memory.map((bytes) => bytes / 1e6),
      0,
      'MB',
    ),
    'share of a core at rest: leading / other / PostgreSQL': each(
      atRest.map((share) => 100 * share),
      1,
      '%',
    ),
    'processor time for each sale: leading / other / PostgreSQL': each(msForEach(busy), 1, 'ms'),
    'the same for a write that is shared with no shop': each(msForEach(unshared), 1, 'ms'),
    'until a price is in every shop': each([median(priceMs)], 0, 'ms'),
    'from a kill of the leading server until every shop has the next price': each(
      [backSeconds],
      1,
      's',
    ),
    'processor time of that takeover': each([backCpu], 1, 's'),
  }
}

const [load = 0] = loadavg()
const database = await PostgresServer.start(16)
const columns: Record<string, string>[] = []
try {
  for (const size of SIZES) columns.push(await measure(database.url, size))
} finally {
  await database.stop()
}
const rows = [
  ['One region', ...SIZES.map((size) => `${size} shops`)],
  ['---', ...SIZES.map(() => '---')],
  ...Object.keys(columns[0]!).map((name) => [name, ...columns.map((column) => column[name]!)]),
]
const machine = `${cpus().length} cores (${cpus()[0]!.model.trim()}) with Node ${process.versions.node}`
const table = `${rows.map((row) => `| ${row.join(' | ')} |`).join('\n')}

Measured on ${machine}. Other programs kept the load at ${load.toFixed(1)} when the run began.`
console.log(table)
if (process.argv.includes('--write'))
  writeFileSync(
    PAGE,
    readFileSync(PAGE, 'utf8').replace(/^\| One region .*?^Measured on [^\n]*/ms, table),
  )
