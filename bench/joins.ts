/**
 * What does one change cost a device that keeps 10,000 bookings: with a watch of them all, and with a join by TanStack
 * DB? The peer is an app that lists the bookings again. The figures are medians of the device's processor time.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BasicIndex, createCollection, createLiveQueryCollection, eq } from '@tanstack/db'
import { WebSocket } from 'ws'
import { collectionOptions } from '../src/tanstack.ts'
import { median, printRatio } from './lib/figures.ts'
import { clientOf, startNode } from './lib/node.ts'
import { builtClient } from './lib/side.ts'

const BOOKINGS = 10_000
const CUSTOMERS = 1000
const CHANGES = 300
const SORTED = { orderBy: 'cents' }

interface Booking {
  readonly customer: string
  readonly cents: number
}

const node = await startNode()
const writer = await clientOf(node)
const setMany = (pathOf: (n: number) => string, dataOf: (n: number) => object) =>
  writer.batch(
    Array.from({ length: CUSTOMERS }, (_, n) => ({ op: 'set', path: pathOf(n), data: dataOf(n) })),
  )
await setMany(
  (n) => `customers/${n}`,
  (n) => ({ name: `Customer ${n}` }),
)
for (let from = 0; from < BOOKINGS; from += CUSTOMERS)
  await setMany(
    (n) => `bookings/${from + n}`,
    (n) => ({ customer: `${n}`, cents: from + n }),
  )

const directory = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
const { connect } = await builtClient()
const keep = ['bookings/*', 'customers/*']
const device = connect(node.url, { offline: true, keep, directory, WebSocket })
await device.sync.caughtUp()

const changed = device.watch<Booking>('bookings/7')
let sent = 0

/** Moves one booking to another place of the sorted list each time. */
async function costMs(react?: () => Promise<unknown>): Promise<number> {
  const times: number[] = []
  for (let n = 0; n < CHANGES; n++) {
    const cents = (++sent * 7919) % BOOKINGS
    const start = process.cpuUsage()
    await writer.patch('bookings/7', { cents })
    while (changed.value?.data.cents !== cents)
      await new Promise<void>((resolve) => {
        const stop = changed.listen(() => resolve(stop()))
      })
    await react?.()
    const { user, system } = process.cpuUsage(start)
    times.push((user + system) / 1000)
  }
  return median(times)
}

await costMs()
const idleMs = await costMs()
const listedMs = await costMs(() => device.list('bookings/*', SORTED))
const print = (what: string, ms: number) =>
  printRatio(what, { ours: ms - idleMs, theirs: listedMs - idleMs, peer: 'a list', unit: 'ms' })

const watch = device.watch('bookings/*', SORTED)
await new Promise((resolve) => watch.subscribe(resolve))
print('a change of a watched list', await costMs())
watch.close()

const collectionOf = <T>(glob: `${string}/*`) =>
  createCollection({
    ...collectionOptions(() => device.watch<T>(glob)),
    autoIndex: 'eager',
    defaultIndexType: BasicIndex,
  })
const bookings = collectionOf<Booking>('bookings/*')
const customers = collectionOf<{ name: string }>('customers/*')
const joined = createLiveQueryCollection((query) =>
  query
    .from({ booking: bookings })
    .innerJoin({ customer: customers }, ({ booking, customer }) =>
      eq(booking.data.customer, customer.index),
    ),
)
joined.subscribeChanges(() => undefined)
await joined.preload()
print(`a change of a join of ${joined.size} rows`, await costMs())

for (const each of [joined, bookings, customers]) await each.cleanup()
await Promise.all([device.close(), writer.close()])
await node.stop()
rmSync(directory, { recursive: true })
