import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { type Env, NS_PER_MS } from '../../src/core/env.ts'
import type { Server, ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { StoreOpener } from '../../src/store/opener.ts'
import { scratchDir } from '../cli/command.ts'
import { root } from '../repo/sources.ts'
import { runningNode } from '../server/running.ts'
import { ManualEnv } from '../state/manual-env.ts'
import { openVolume } from '../support/volume.ts'

export const STEP_S = 3

/** Round trips over loopback between two steps: more than the handshake of a link needs. */
const ROUND_TRIPS = 12

/** Memory that counts as a disk, and keeps pace with simulated time on any machine. */
const store: StoreOpener = {
  openVolume,
  open: (env, node) =>
    LocalStore.open(Object.assign(new MemoryEngine(), { durable: true }), env, node),
}

/** Real nodes on real sockets, in time that a test moves on. Their metrics are recorded each minute. */
export class WatchedFleet {
  readonly time = new ManualEnv()
  /** Called at each step of time. */
  traffic: (second: number) => unknown = () => undefined
  readonly #series = new Map<string, string[]>()
  #minutes = 0
  #ticking: NodeJS.Timeout | undefined

  constructor() {
    onTestFinished(() => clearInterval(this.#ticking))
  }

  /** Lets time run while the nodes started so far close, since their deadlines need it. */
  runOnAtEnd(): void {
    onTestFinished(() => void (this.#ticking = setInterval(() => this.time.advance(100), 20)))
  }

  /** Lets time run at its usual pace until `work` ends, as a node needs that to give up on a slow peer. */
  async whileTimeRuns<T>(work: Promise<T>): Promise<T> {
    const ticking = setInterval(() => this.time.advance(20), 20)
    return work.finally(() => clearInterval(ticking))
  }

  start(id: string, options: ServerOptions = {}, clockOffsetMs = 0): Promise<Server> {
    const env: Env = {
      ...{ hash: machineEnv.hash, random: () => this.time.random() },
      now: () => this.time.now() + BigInt(clockOffsetMs) * NS_PER_MS,
      monotonicMs: () => this.time.monotonicMs(),
      setTimer: (delayMs, callback) => this.time.setTimer(delayMs, callback),
    }
    return runningNode({ id, memory: false, ...(!options.data && { store }), ...options }, env)
  }

  async watch(nodes: readonly Server[], minutes: number): Promise<void> {
    const settle = await loopbackBarrier()
    for (let second = 0; second <= minutes * 60; second += STEP_S) {
      await settle()
      if (second % 60 === 0) for (const node of nodes) await this.#scrape(node, second / 60)
      await this.traffic(second)
      await settle()
      this.time.advance(STEP_S * 1000)
    }
    await settle()
    this.#minutes = minutes
  }

  /** Records metrics that keep their values for so many minutes. */
  assume(values: Record<string, number>, minutes: number): void {
    this.#minutes = minutes
    for (const [series, value] of Object.entries(values))
      this.#series.set(series, Array<string>(minutes + 1).fill(`${value}`))
  }

  /** Has the rule tester of Prometheus confirm that these alerts fire at the end, and no others at any time. */
  expectAlerts(names: readonly string[]): void {
    const file = join(scratchDir(), 'test.json')
    const firing = 'ALERTS{alertstate="firing"}'
    const test = {
      interval: '1m',
      input_series: Array.from(this.#series, ([series, values]) => ({
        series,
        values: Array.from({ length: this.#minutes + 1 }, (_, at) => values[at] ?? 'stale').join(
          ' ',
        ),
      })),
      promql_expr_test: [firing, `max_over_time(${firing}[1d])`].map((alerts) => ({
        expr: `max by (alertname) (${alerts})`,
        eval_time: `${this.#minutes}m`,
        exp_samples: names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
      })),
    }
    writeFileSync(
      file,
      JSON.stringify({ rule_files: [join(root, 'deploy/alerts.yaml')], tests: [test] }),
    )
    const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], {
      encoding: 'utf8',
    })
    expect(status, stdout + stderr).toBe(0)
  }

  async #scrape({ id, url }: Server, minute: number): Promise<void> {
    const text = await (await fetch(`${url}/metrics`)).text()
    for (const [, name, labels = '', value] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
      // Real durations depend on how busy this machine is.
      if (/event_loop|duration/.test(name!)) continue
      const series = `${name}{job="skerry",instance="${id}",${labels.replace(/\w+="",?/, '')}}`
      if (!this.#series.has(series)) this.#series.set(series, [])
      this.#series.get(series)![minute] = value!
    }
  }
}

/** Returns a function that gives all bytes on loopback sockets of this process the time to arrive and be answered. */
async function loopbackBarrier(): Promise<() => Promise<void>> {
  const echo = createServer((socket) => socket.pipe(socket))
  await once(echo.listen(0, '127.0.0.1'), 'listening')
  const socket = connect((echo.address() as AddressInfo).port, '127.0.0.1')
  onTestFinished(() => {
    socket.end()
    echo.close()
  })
  return async () => {
    for (let trip = 0; trip < ROUND_TRIPS; trip++) {
      socket.write('.')
      await once(socket, 'data')
    }
  }
}
