/** Measures one count: the bytes of an addition on a link as clients come and go, and its rate beside plain writes. */
import { setTimeout } from 'node:timers/promises'
import { createServer } from '../src/index.ts'
import { median } from './lib/figures.ts'
import { clientOf, startNode } from './lib/node.ts'
import { rate } from './lib/rate.ts'

/** Additions that are measured one by one. They fill two pages of a ledger. */
const SAMPLE = 32
const ROUND_MS = 1000

const office = await createServer({ memory: true, port: 0 })
await office.listen()
await office.state.set('post', {})
const shop = await createServer({ memory: true, port: 0, leader: office.url })
await shop.listen()
while ((await shop.state.keys()).length === 0) await setTimeout(1)
let clients = 0

async function like(length: number): Promise<void> {
  const write = {
    kind: 'add',
    path: 'post',
    data: '{"likes":1}',
    stamp: office.store.time() + 1n,
  } as const
  await Promise.all(
    Array.from({ length }, () =>
      office.state.text.deliver(`${clients++}`.padStart(32, '0'), [write]),
    ),
  )
  while ((await shop.state.get<{ likes: number }>('post'))?.data.likes !== clients)
    await setTimeout(1)
}

const received = () => shop.status().sync.links[0]!.bytesReceived
for (const count of [10, 1000, 10_000]) {
  while (clients < count) await like(Math.min(100, count - clients))
  const before = received()
  for (let n = 0; n < SAMPLE; n++) await like(1)
  console.log(
    `after ${count} clients: ${Math.round((received() - before) / SAMPLE)} bytes an addition`,
  )
}
console.log(
  `over all, 100 at once and with folds: ${Math.round(received() / clients)} bytes an addition`,
)
await shop.close()
await office.close()

const node = await startNode()
const client = await clientOf(node)
const add = () => client.add('post', { likes: 1 })
await client.set('post', {})
// Fill the ledger, since a full one is the slowest.
for (let n = 0; n < 60; n++) await Promise.all(Array.from({ length: 100 }, add))
const ratios: number[] = []
for (let round = 0; round < 5; round++)
  ratios.push(
    (await rate(add, ROUND_MS)) / (await rate((path, value) => client.set(path, value), ROUND_MS)),
  )
console.log(
  `one hot count takes ${median(ratios).toFixed(2)} of the writes a second of plain paths (0.5 is wanted)`,
)
await client.close()
await node.stop()
