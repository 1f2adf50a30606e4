/**
 * Does a region stay stable if its servers are starved? Three servers share a store on PostgreSQL. The leading one is
 * killed, and all shops dial the other two, which get only a share of a core each (Linux).
 * `SHOPS=500` and `CORE=0.1` are the defaults. Fails unless there is one takeover, and all shops link.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { PostgresServer, sql } from '../test/features/postgres/server.ts'
import { startNode } from './lib/node.ts'
import { cpuSeconds } from './lib/process.ts'
import { leads, openShop, post, priceEverywhere, type Shop, writeTokens } from './lib/region.ts'
import { throttle } from './lib/throttle.ts'

const SHOPS = Number(process.env['SHOPS'] ?? 500)
const CORE = Number(process.env['CORE'] ?? 0.1)
const LIMIT_SECONDS = Number(process.env['SECONDS_AT_MOST'] ?? 300)

/** How long all shops must stay linked: more than one round of pings. */
const STEADY_SECONDS = 15

const database = await PostgresServer.start(16)
const folder = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
try {
  process.exitCode = (await isStable(database.url)) ? 0 : 1
} finally {
  await database.stop()
  rmSync(folder, { recursive: true })
}

async function isStable(url: string): Promise<boolean> {
  const ids = Array.from({ length: SHOPS }, (_, n) => `shop-${n}`)
  const options = ['--postgres', url, '--token-file', writeTokens(folder, ids)]
  const first = await startNode(...options)
  const others = [await startNode(...options), await startNode(...options)]
  for (let n = 0; n < 20; n++) await post(first, `prices/article-${n}`, 0)
  const shops: Shop[] = []
  const linked = () => shops.filter(({ sync }) => sync.status().links[0]?.open).length
  for (const id of ids) {
    const shop = await openShop(id, first.url, ...others.map((each) => each.url))
    await shop.store.write([{ path: `sales/${id}/1`, decide: () => '1' }])
    shop.sync.start()
    shops.push(shop)
    while (shops.length % 25 === 0 && linked() < shops.length) await pause(50)
  }
  await priceEverywhere(first, shops, 1)
  await pause(STEADY_SECONDS * 1000)
  if (!(await leads(first))) throw new Error('a server lost its lease; the machine is too busy')
  console.log(`${SHOPS} shops are linked; the leading server is killed`)

  const term = async () => Number((await sql(url, 'SELECT term FROM skerry.stores'))[0]!['term'])
  const used = () => others.map(({ pid }) => cpuSeconds(pid))
  const release = throttle(
    CORE,
    others.map(({ pid }) => pid),
  )
  await pause(3000)
  const [termBefore, usedBefore, fromMs] = [await term(), used(), performance.now()]
  const seconds = () => Math.round((performance.now() - fromMs) / 1000)
  process.kill(first.pid, 'SIGKILL')
  let allSince: number | undefined
  while (seconds() < (allSince === undefined ? LIMIT_SECONDS : allSince + STEADY_SECONDS)) {
    await pause(5000)
    allSince = linked() === SHOPS ? (allSince ?? seconds()) : undefined
    console.log(`${seconds()} s: ${linked()} linked, ${(await term()) - termBefore} takeovers`)
  }
  const takeovers = (await term()) - termBefore
  const shares = used().map((all, at) => ((all - usedBefore[at]!) / seconds()).toFixed(3))
  const outcome = allSince === undefined ? `only ${linked()} linked` : `all linked in ${allSince} s`
  console.log(
    `${SHOPS} shops, ${shares.join(' and ')} of a core: ${takeovers} takeovers, ${outcome}`,
  )

  await release()
  await Promise.all(shops.map(({ sync }) => sync.stop()))
  await Promise.all(others.map((server) => server.stop()))
  rmSync(first.dir, { recursive: true })
  return takeovers === 1 && allSince !== undefined
}
