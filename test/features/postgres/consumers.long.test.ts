import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import type { CoordinatorStatus } from '../../../src/events.ts'
import { scratchDir } from '../../cli/command.ts'
import { PATIENT_EVENTS } from '../../server/running.ts'
import { freePort } from '../../support/free-port.ts'
import { withPostgres } from './scene.ts'

const postgres = withPostgres()
const PROGRAM = new URL('processes/consumer.js', import.meta.url)
const PATIENCE = { timeout: 120_000, interval: 250 }
const METERS = Array.from({ length: 12 }, (_, n) => `m${n}`)

test('three processes keep exact totals through a kill in a batch, and the loss of that disk', async () => {
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const urls = ports.map((port) => `http://127.0.0.1:${port}`)
  const handled: string[] = []
  const start = async (at: number) => {
    const options = {
      ...{ id: `n${at}`, port: ports[at], data: scratchDir(), peers: urls.slice(0, at) },
      cluster: { registry: postgres.url, slots: 12, leaseMs: 6000 },
      events: { ...PATIENT_EVENTS, replicationFactor: 3 },
    }
    const child = fork(PROGRAM, [JSON.stringify(options)], { execArgv: [] })
    const exit = once(child, 'exit')
    onTestFinished(async () => void (child.kill('SIGKILL') && (await exit)))
    child.on('message', ({ key }: { key?: string }) => key && handled.push(key))
    await once(child, 'message')
    return { child, exit }
  }
  const get = async <T>(url: string) => (await (await fetch(url)).json()) as T
  const post = async (path: string, body: unknown) => {
    const response = await fetch(`${urls[0]}/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
    })
    expect([200, 201], await response.text()).toContain(response.status)
  }
  const allShare = async () => {
    for (const url of urls) {
      const isReady = async () => {
        const { refilling, consumers } = await get<CoordinatorStatus>(
          `${url}/_skerry/events/status`,
        )
        return !refilling && consumers![0]!.shared!.share === 1 / 3 && consumers![0]!.lagMs === 0
      }
      await expect.poll(isReady, PATIENCE).toBe(true)
    }
  }
  const readings = [1, 2, 3, 4].flatMap((wh) => METERS.map((meter) => ({ event: { meter, wh } })))
  const expectTotals = async (wh: number, at: string[]) => {
    for (const url of at) {
      const totals = async () =>
        (await get<{ data: unknown }[]>(`${url}/totals/*`)).map(({ data }) => data)
      await expect.poll(totals, PATIENCE).toEqual(METERS.map(() => ({ wh })))
    }
  }

  const [, , victim] = await Promise.all([start(0), start(1), start(2)])
  await allShare()
  for (const meter of METERS) await post(`totals/${meter}?commit=ALL&timeoutMs=60000`, { wh: 0 })
  victim.child.send('die')
  await once(victim.child, 'message')
  await post('_skerry/events/batch', readings)
  expect(await victim.exit).toEqual([null, 'SIGKILL'])
  await post('_skerry/events/batch', readings)
  await expectTotals(20, urls.slice(0, 2))

  await start(2)
  await allShare()
  await post('_skerry/events/batch', readings)
  await expect.poll(() => new Set(handled).size, PATIENCE).toBe(3 * readings.length)
  await expectTotals(30, urls)
  expect(handled.length).toBeGreaterThan(3 * readings.length)
}, 400_000)
