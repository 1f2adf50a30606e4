import { Cluster } from '../cluster.ts'
import type { Scenario } from '../scenario.ts'
import { stopAll } from '../settle.ts'
import type { World } from '../world.ts'
import { Shop } from './shop.ts'
import { KEPT, type Tab, Till } from './till.ts'
import { DEVICE } from './users.ts'

/** Enough articles for stored indexes. */
const ARTICLES = 300
const PAGE = 8
const ROUNDS = 40
const TIMEOUT_MS = 600_000

interface Article {
  readonly rank: number
  readonly sold: number
}

/** Simulates a till whose tabs are queried and killed while they load, and whose articles keep changing their order. */
async function play(world: World): Promise<void> {
  const { random } = world
  const cluster = new Cluster(world, { topology: 'star', size: 2 })
  const shop = new Shop(cluster.nodes[1]!)
  const till = new Till(world, 'till', shop, false)
  till.databases.quotaCharacters = Infinity
  const finish = async (work: Promise<unknown>) => {
    let isDone = false
    void Promise.allSettled([work]).then(() => (isDone = true))
    if (!(await world.runUntil(() => isDone, TIMEOUT_MS))) world.fail('kept', 'a call hangs')
    await world.run(0)
    await work
  }
  const pageOf = ({ client }: Tab) => client.list<Article>(KEPT, { orderBy: 'rank', limit: PAGE })

  cluster.start()
  await world.runUntil(() => shop.node.serving, TIMEOUT_MS)
  const state = shop.node.state!
  /** The rank of each article at the node. Ranks only fall. */
  const ranks = Array.from({ length: ARTICLES }, (_, id) => id)
  const dataOf = (rank: number) => JSON.stringify({ rank, sold: 0, text: ''.padEnd(800) })
  await finish(Promise.all(ranks.map((id) => state.set(`articles/${id}`, dataOf(id)))))
  /** The highest rank that a new tab may show of each article. */
  let saved = [...ranks]
  const sales = { begun: 0, stored: 0 }
  const checkSales = ({ sold }: Article, least: number) => {
    if (sold < least || sold > sales.begun)
      world.fail('sales', `${sold} are sold, not ${least} to ${sales.begun}`)
  }

  async function serve(tab: Tab): Promise<void> {
    const { client } = tab
    const { stored } = sales
    const known = [...saved]
    for (let turn = 0; turn < 3; turn++) {
      const page = await pageOf(tab)
      // A comparison fetches changes in the order of their hashes, so the node may never have had this very page.
      const shown = new Map(page.map(({ index, data }) => [Number(index), data.rank]))
      const last = page.at(-1)!.data.rank
      const wrong = known.findIndex((rank, id) => (shown.get(id) ?? last) > rank)
      if (wrong >= 0) world.fail('kept', `a page lacks article ${wrong}, or has an older version`)
      if (shown.size < PAGE || !page.complete) world.fail('kept', 'a page is incomplete')
      for (const [id, rank] of shown) known[id] = rank
      if (turn > 0) continue
      checkSales((await client.get<Article>('articles/0'))!.data, stored)
      sales.begun++
      await client.add('articles/0', { sold: 1 })
      sales.stored++
    }
    const { length } = await client.list(KEPT)
    if (length !== ARTICLES) world.fail('kept', `a tab lists ${length} articles`)
    const newest = [...ranks]
    await client.sync.caughtUp()
    saved = saved.map((rank, id) => Math.min(rank, newest[id]!))
  }

  const first = till.open(0, DEVICE)
  await finish(first.client.sync.caughtUp().then(() => pageOf(first)))
  for (let round = 1; round <= ROUNDS; round++) {
    if (random.chance(0.4)) {
      const moved = 1 + random.below(ARTICLES - 1)
      await finish(state.set(`articles/${moved}`, dataOf(-round)))
      ranks[moved] = -round
    }
    const tab = till.open(random.below(2), DEVICE)
    if (random.chance(0.4)) tab.network.cut(1000)
    serve(tab).catch((error: unknown) => world.fail('kept', String(error)))
    await world.run(random.within([0, random.pick([150, 300, 3000])]))
    if (random.chance(0.6)) tab.kill()
  }
  till.tabs[1]?.kill()
  await finish(serve(till.open(0, DEVICE)))
  checkSales(JSON.parse(shop.node.disk.shown('articles/0')!.data!) as Article, sales.stored)
  till.tabs[0]!.kill()
  await stopAll(cluster)
}

export function reloadsScenario(): Scenario {
  return {
    name: 'reloads',
    summary:
      'a till is queried and killed while it loads: each answer is whole, and no sale is lost',
    run: play,
  }
}
