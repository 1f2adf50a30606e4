import { once } from 'node:events'
import { connect } from 'node:net'
import { Gauge, Registry } from '@prometheus-io/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { APP_PATH } from '../../../../src/core/rollout.ts'
import { worstOf } from '../../../../src/features/status/metrics/fleet.ts'
import { RequestFigures } from '../../../../src/features/status/metrics/requests.ts'
import { Caller, tokenFileOf } from '../../../rules/caller.ts'
import { runningNode } from '../../../server/running.ts'
import { diagnosed } from '../diagnosed.ts'

/** The series of a registry, without their prefix `skerry_`. */
async function scraped(registry: Registry): Promise<Record<string, number>> {
  const series = (await registry.metrics()).matchAll(/^skerry_(\S+) (\S+)$/gm)
  return Object.fromEntries(Array.from(series, ([, name, value]) => [name!, Number(value)]))
}

/** A node whose status is as the test says. */
async function scripted() {
  const node = await runningNode({ id: 'n' })
  const [real, status] = [node.status(), vi.spyOn(node, 'status')]
  return (more: object, sync: object = {}) => {
    status.mockReturnValue({ ...real, ...more, sync: { ...real.sync, ...sync } })
    return scraped(node.metrics)
  }
}

/** The reports of a fleet whose first node hides a version. */
const deferring = (fleet: object[]) =>
  diagnosed({ id: 'n', version: '', fleet: fleet as never, sync: {}, deferred: 1 }).fleet

const seriesOf = (all: Record<string, number>, name: string) =>
  Object.entries(all).flatMap(([key, value]) =>
    key.startsWith(`${name}{`) ? `${key.slice(name.length)} ${value}` : [],
  )

test('each figure of the status is in its own metric', async () => {
  const scrape = await scripted()
  const well = { disk_writable: 1, lost_writes: 0, access_files_ok: 1, ready: 1, links: 0 }
  expect(await scrape({})).toMatchObject(well)
  const status = {
    ...{ seq: 2, deferred: 3, damagedCount: 4, uptimeMs: 5500, sockets: 6, watched: 7 },
    ...{ disk: 'full', lostWrites: '', accessErrors: ['e'], ready: false },
    space: { usedBytes: 8, freeBytes: 9 },
  }
  const sync = {
    ...{ conflicts: 10, waitingCommits: 11, links: [{ peer: 'a', open: true }, { peer: 'b' }] },
    waiting: ['a', 'b', undefined].map((peer) => ({ peer, url: 'u', failures: 0 })),
    traffic: [{ peer: 'a', today: [{ key: 'k', sent: 12, received: 13 }] }],
    clones: [{ peer: 'a', holders: [{ address: 'h:1' }, { address: 'h:2' }, {}] }],
  }
  expect(await scrape(status, sync)).toMatchObject({
    ...{ store_seq: 2, deferred_versions: 3, damaged_records: 4, uptime_seconds: 5.5 },
    ...{ sockets: 6, watched: 7, disk_writable: 0, lost_writes: 1, access_files_ok: 0, ready: 0 },
    ...{ conflicts_total: 10, commits_waiting: 11, links: 1, links_waiting: 2 },
    'space_bytes{state="used"}': 8,
    'space_bytes{state="free"}': 9,
    'link_today_bytes{peer="a",key="k",way="sent"}': 12,
    'link_today_bytes{peer="a",key="k",way="received"}': 13,
    'cloned_nodes{peer="a",address="h"}': 2,
    'cloned_nodes{peer="a",address="unknown"}': 1,
  })
  expect(await scrape({ leads: false }, sync)).toMatchObject({ links_waiting: 0 })
})

test('a counter never falls, and counts nothing twice', async () => {
  const scrape = await scripted()
  const totals: unknown[] = []
  for (const conflicts of [3, 3, 1, 4])
    totals.push((await scrape({}, { conflicts }))['conflicts_total'])
  expect(totals).toEqual([3, 3, 3, 4])
})

test('the metrics of the fleet name the peers that alerts are about', async () => {
  const madeMs = 1e12
  const away = { linked: false, sinceMs: madeMs - 400_000, clockOffsetMs: 9000 }
  const peers = [
    { id: 'a', linked: true, sinceMs: 1, clockOffsetMs: -2500 },
    { id: 'b', ...away },
    { id: 'replaced', ...away, replacedBy: 'a' },
    { id: 'unmeasured', linked: true },
  ]
  const fleet = [
    { id: 'n', madeMs, peers },
    { id: 'b', madeMs, peers: [{ id: 'far', linked: true, sinceMs: 1 }] },
  ]
  const known = [
    { peer: 'a', linked: true, recentLosses: 2, lateMs: 1500, lag: [] },
    { peer: 'b', linked: false, recentLosses: 3, lateMs: 7000, lag: [] },
    { peer: 'forgotten', forgotten: true, recentLosses: 4, lag: [] },
  ]
  const all = await (await scripted())({ fleet: deferring(fleet) }, { peers: known })
  const names = [
    'peer_away_seconds',
    'peer_clock_offset_seconds',
    'link_recent_losses',
    'link_late_seconds',
    'findings',
  ]
  expect(names.map((name) => seriesOf(all, name).sort())).toEqual([
    ['{peer="a",from="n"} 0', '{peer="b",from="n"} 400'],
    ['{peer="a"} -2.5', '{peer="n"} 0'],
    ['{peer="a"} 2', '{peer="b"} 3'],
    ['{peer="a"} 1.5'],
    ['{kind="away",peer="b"} 2', '{kind="clock",peer=""} 2', '{kind="replaced",peer="replaced"} 1'],
  ])
})

test('of two findings with the same labels the urgent one shows, and a figure is bad by its size, not its sign', async () => {
  const fleet = [
    { id: 'n', madeMs: 1, peers: [{ id: 'a', linked: true, leads: true, clockOffsetMs: 1e6 }] },
  ]
  const all = await (await scripted())({ fleet: deferring(fleet) })
  expect(seriesOf(all, 'findings')).toEqual(['{kind="clock",peer=""} 2'])
  const worst = worstOf(Array.from({ length: 101 }, (_, n) => [{ peer: `${n}` }, -n]))
  expect([worst.length, worst[0]![1], worst.at(-1)![1]]).toEqual([100, -100, -1])
})

test('durations fall into the first bucket that holds them, and requests count once over many scrapes', async () => {
  const registry = new Registry()
  const figures = new RequestFigures(registry)
  for (const ms of [1, 2, 1000, 11_000])
    figures.answered({ method: 'GET' } as never, { statusCode: 200 } as never, ms)
  await scraped(registry)
  const [name, labels] = ['http_request_duration_seconds', 'method="GET",route="none"']
  const buckets = Object.entries({ 0.001: 1, 0.0025: 2, 0.5: 2, 1: 3, 10: 3, '+Inf': 4 })
  expect(await scraped(registry)).toMatchObject({
    ...Object.fromEntries(
      buckets.map(([le, count]) => [`${name}_bucket{le="${le}",${labels}}`, count]),
    ),
    [`${name}_sum{${labels}}`]: 12.003,
    [`http_requests_total{${labels},status="200"}`]: 4,
  })
  registry.resetMetrics()
  expect((await scraped(registry))[`${name}_sum{${labels}}`]).toBe(0)
})

test('the bytes of a connection still count once it has closed', async () => {
  const { url, metrics } = await runningNode()
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  onTestFinished(() => void socket.destroy())
  const ask = (connection: string) =>
    socket.write(`GET /healthz HTTP/1.1\r\nhost: localhost\r\nconnection: ${connection}\r\n\r\n`)
  ask('keep-alive')
  await once(socket, 'data')
  expect(await scraped(metrics)).toMatchObject({
    connections: 1,
    sent_bytes_total: socket.bytesRead,
  })
  const closed = once(socket, 'close')
  ask('close')
  await closed
  const sent = { connections: 0, sent_bytes_total: socket.bytesRead }
  await expect.poll(() => scraped(metrics), { interval: 5 }).toMatchObject(sent)
})

test('changes count one by one, refusals on sockets count too, and the process is measured', async () => {
  const node = await runningNode()
  await node.state.batch(['a', 'b'].map((path) => ({ op: 'set', path, data: 1 })))
  await new Caller(node, '').tell('patch', 'none', '{}')
  const all = await scraped(node.metrics)
  expect(all).toMatchObject({
    changes_total: 2,
    'refusals_total{code="SKERRY_NOT_FOUND"}': 1,
    [`info{version="${node.status().version}"}`]: 1,
  })
  expect(all['resident_memory_bytes']).toBeGreaterThan(1e7)
  expect(seriesOf(all, 'event_loop_lag_seconds')).toEqual(
    ['0.5', '0.99', '1'].map(
      (quantile) => expect.stringMatching(`^{quantile="${quantile}"} \\d`) as string,
    ),
  )
})

test('paths that the caller may not read get a number each, the same in all metrics', async () => {
  const rights = [{ verbs: ['monitor'] }, { verbs: ['read'], paths: ['own'] }]
  const node = await runningNode({ tokenFile: await tokenFileOf({ ada: rights }) })
  const gauge = new Gauge({
    name: 'skerry_x',
    help: 'X.',
    labelNames: ['path', 'n'],
    registers: [node.metrics],
  })
  for (const [n, path] of ['a', 'own', 'b"', 'a', APP_PATH].entries()) gauge.set({ path, n }, 1)
  const text = await new Caller(node, 'ada').ask('GET', '/metrics')
  const shown = Array.from(text.matchAll(/^skerry_x\{path="(.*)",/gm), ([, path]) => path)
  expect(shown).toEqual(['(hidden 1)', 'own', '(hidden 2)', '(hidden 1)', APP_PATH])
})
