/**
 * Measures the events a second that a node takes in batches, beside one event in each request. Three nodes with a disk
 * each, three replicas, QUORUM, over HTTP. Both ways take turns in short rounds in the same run.
 */
import { join } from 'node:path'
import Fastify from 'fastify'
import { median, percentile } from './lib/figures.ts'
import { Load, requestBytes } from './lib/load.ts'
import { builtEvents, isSide, type Served, startSide } from './lib/side.ts'

const EVENTS_IN_BATCH = 1_000
/** Requests under way at a time. */
const SINGLE_REQUESTS = 64
const BATCH_REQUESTS = 4
const ROUNDS = 12
const WARMUP_ROUNDS = 3
const ROUND_MS = 1_500

const event = { type: 'reading', sensor: 'roof-7', celsius: 21.25, at: '2026-01-01T00:00:00Z' }
const single = requestBytes('POST', '/_skerry/events', JSON.stringify(event))
const many = JSON.stringify(Array.from({ length: EVENTS_IN_BATCH }, () => ({ event })))
const batch = requestBytes('POST', '/_skerry/events/batch', many)

/** Three nodes in one process; the first one is asked. */
async function nodes(dir: string): Promise<Served> {
  const { createCoordinator, eventRoutes, generateKey, HttpTransport, ...open } =
    await builtEvents()
  const made = await Promise.all(
    ['n0', 'n1', 'n2'].map(async (id) => {
      const log = await open.openEventLog(await open.openEngine(join(dir, id)))
      const engine = await open.openEngine(join(dir, `${id}-hints`))
      const transport = new HttpTransport()
      const coordinator = createCoordinator(log, { id, replicationFactor: 3, transport, engine })
      const app = Fastify()
      eventRoutes(app, { coordinator, log, generateKey })
      return { id, coordinator, url: await app.listen({ host: '127.0.0.1', port: 0 }) }
    }),
  )
  for (const { id, coordinator } of made) {
    for (const other of made) if (other.id !== id) coordinator.addPeer(other)
  }
  return { port: Number(new URL(made[0]!.url).port) }
}

if (!(await isSide({ nodes }))) {
  const side = await startSide(import.meta.url, 'nodes')
  const singles = await Load.open(side.port, SINGLE_REQUESTS)
  const batches = await Load.open(side.port, BATCH_REQUESTS)
  const measure = async (load: Load, request: Buffer, events: number) => {
    const before = await side.cpuUs()
    const { count, perSecond } = await load.put(() => request, ROUND_MS)
    const cpuUs = ((await side.cpuUs()) - before) / (count * events)
    return { perSecond: perSecond * events, cpuUs }
  }
  const rounds = []
  for (let round = -WARMUP_ROUNDS; round < ROUNDS; round++) {
    const one = await measure(singles, single, 1)
    const all = await measure(batches, batch, EVENTS_IN_BATCH)
    if (round >= 0) rounds.push({ one, all })
  }
  const ratios = rounds.map(({ one, all }) => all.perSecond / one.perSecond)
  const say = (what: string, values: readonly number[]) =>
    console.log(`${Math.round(median(values)).toLocaleString('en').padStart(9)}  ${what}`)
  say(
    'events/s, one in each request',
    rounds.map(({ one }) => one.perSecond),
  )
  say(
    `events/s, ${EVENTS_IN_BATCH} in each request`,
    rounds.map(({ all }) => all.perSecond),
  )
  const [middle, low, high] = [0.5, 0.25, 0.75].map((p) => percentile(ratios, p).toFixed(1))
  console.log(`ratio ${middle} (at least 5 is wanted), half of the rounds from ${low} to ${high}`)
  const cpu = median(rounds.map(({ one, all }) => one.cpuUs / all.cpuUs))
  console.log(`ratio of CPU time an event, all nodes together: ${cpu.toFixed(1)}`)
  singles.close()
  batches.close()
  await side.stop()
}
