import { ThinLine } from '../../test/sim/thin-line.ts'
import type { CompressMode } from '../../src/sync/protocol/settings.ts'
import { lineWithSetting } from '../../test/features/rollouts/metered-line.ts'
import type { Row } from './row.ts'

const PRICES = 20_000
const SINGLE_SALES = 500
const BACKLOG = 300_000
const NEW_PRICES = 2000

/** Counts bytes and seconds on a simulated line of 64 kbit/s, so the figures don't depend on the machine. */
export async function* thinLinks(): AsyncGenerator<Row> {
  yield {
    ...{ question: 'thin link: first sync of prices', entries: PRICES, unit: 'kB' },
    ours: await firstSync('auto'),
    peers: [{ name: 'not compressed', value: await firstSync('never') }],
    goal: { bound: '≤', value: 0.17 },
  }
  yield {
    ...{ question: 'thin link: a single sale', unit: 'bytes' },
    ours: await singleSale('auto'),
    peers: [{ name: 'not compressed', value: await singleSale('never') }],
    goal: { bound: '≤', value: 0.3 },
  }
  const resting = await ThinLine.linked({ metered: true, keys: ['prices/*', 'settings/*'] })
  yield {
    ...{ question: 'metered link at rest, with headers', unit: 'MB a month' },
    ours: (await resting.monthAtRest(24)) / 1e6,
    goal: { bound: '≤', value: 10 },
  }
  yield {
    ...{ question: 'metered link at rest, its rollout watched', unit: 'MB a month' },
    ours: (await watchedMonth()) / 1e6,
    goal: { bound: '≤', value: 10 },
  }
  yield {
    ...{ question: 'thin link: 2,000 first prices behind old sales', entries: BACKLOG, unit: 's' },
    ours: await behindBacklog(),
    goal: { bound: '≤', value: 60 },
  }
}

async function firstSync(compress: CompressMode): Promise<number> {
  const line = new ThinLine()
  await line.start('office')
  await line.write('office', 'prices', PRICES)
  await line.start('shop', { compress })
  return (await line.arrival('shop', 'prices', PRICES)).bytes / 1000
}

async function singleSale(compress: CompressMode): Promise<number> {
  const line = await ThinLine.linked({ compress })
  for (let sale = 0; sale < SINGLE_SALES; sale++) {
    await line.write('shop', 'sales', 1)
    await line.world.run(line.world.random.within([1000, 9000]))
  }
  const [office] = line.sync('shop').status().traffic
  return office!.today.find(({ key }) => key === 'sales/**')!.sent / SINGLE_SALES
}

/** The first hours use up the budget of probes, which costs 0.1 MB once. */
async function watchedMonth(): Promise<number> {
  const { line, office } = await lineWithSetting()
  const ask = () => void office.all()
  await line.monthAtRest(3, ask)
  return line.monthAtRest(24, ask)
}

async function behindBacklog(): Promise<number> {
  const line = await ThinLine.linked({})
  await line.sync('shop').stop()
  await line.world.run(1000)
  await line.write('office', 'sales', BACKLOG)
  await line.write('office', 'prices', NEW_PRICES)
  await line.start('shop', { first: ['prices/*'] })
  return (await line.arrival('shop', 'prices', NEW_PRICES)).seconds
}
