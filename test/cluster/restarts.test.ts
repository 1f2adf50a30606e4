import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { scratchDir, SkerryCommand } from '../cli/command.ts'
import { freePort } from '../free-port.ts'
import { FILE, project } from '../guides/guide.ts'
import { read } from '../repo/sources.ts'

/** A lease of 10 s, a quarter more for slow clocks, and the time to notice and start. */
const PATIENCE = { timeout: 60_000, interval: 200 }
const FEEDS = Array.from({ length: 8 }, (_, n) => `polled/feed-${n + 1}`)

/** The program of docs/guides/workers.md as processes that a test stops, kills, suspends and starts again. */
class Crew {
  readonly #dir = project()
  readonly #ports: ReadonlyMap<string, number>
  readonly #running = new Map<string, ChildProcess>()
  #output = ''

  constructor(ports: ReadonlyMap<string, number>) {
    this.#ports = ports
    const [, name = '', body = ''] = [...read('docs/guides/workers.md').matchAll(FILE)][0]!
    writeFileSync(join(this.#dir, name), body)
    onTestFinished(async () => {
      for (const id of this.#running.keys()) await this.end(id, 'SIGKILL')
    })
  }

  static async of(...ids: string[]): Promise<Crew> {
    const ports = await Promise.all(ids.map(async (id) => [id, await freePort()] as const))
    return new Crew(new Map(ports))
  }

  start(id: string): void {
    const [[first, firstPort]] = [...this.#ports] as [[string, number]]
    const leader = id === first ? [] : [`http://127.0.0.1:${firstPort}`]
    const args = ['worker.mjs', id, String(this.#ports.get(id)), ...leader]
    const child = spawn(process.execPath, args, { cwd: this.#dir })
    this.#running.set(id, child)
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text: Buffer) => (this.#output += `${id}: ${text.toString()}`))
    }
  }

  signal(id: string, signal: NodeJS.Signals): void {
    this.#running.get(id)!.kill(signal)
  }

  /** Resolves once the process is gone. */
  async end(id: string, signal: NodeJS.Signals): Promise<void> {
    const child = this.#running.get(id)!
    this.#running.delete(id)
    if (child.exitCode !== null || child.signalCode !== null) return
    const ended = once(child, 'exit')
    child.kill(signal)
    await ended
  }

  /** Waits until each feed is polled anew, by all of these workers and nobody else. */
  async polls(...ids: string[]): Promise<void> {
    const url = `http://127.0.0.1:${this.#ports.get(ids[0]!)}/polled/*`
    const poll = async (): Promise<readonly string[]> => {
      for (const [id, { exitCode, signalCode }] of this.#running) {
        if (exitCode !== null || signalCode !== null)
          throw new Error(`${id} ended: ${this.#output}`)
      }
      try {
        await fetch(url, { method: 'DELETE' })
        const polled = async () =>
          (await (await fetch(url)).json()) as { path: string; data: string }[]
        await expect
          .poll(async () => (await polled()).length, { timeout: 2_000 })
          .toBe(FEEDS.length)
        return [...new Set((await polled()).map(({ data }) => data))].sort()
      } catch {
        return []
      }
    }
    await expect.poll(poll, PATIENCE).toEqual(ids.toSorted())
  }
}

test(
  'the program of the workers guide goes on after every stop, kill, pause and restart, in any order',
  { timeout: 600_000 },
  async () => {
    const crew = await Crew.of('ada', 'bob')
    // The second one waits for the first, which keeps the registry.
    crew.start('bob')
    crew.start('ada')
    await crew.polls('ada', 'bob')
    for (const [id, signal] of [
      ['ada', 'SIGTERM'],
      ['bob', 'SIGKILL'],
      ['ada', 'SIGKILL'],
      ['bob', 'SIGTERM'],
    ] as const) {
      await crew.end(id, signal)
      if (id === 'bob') await crew.polls('ada')
      crew.start(id)
      await crew.polls('ada', 'bob')
    }
    crew.signal('bob', 'SIGSTOP')
    await crew.polls('ada')
    crew.signal('bob', 'SIGCONT')
    await crew.polls('ada', 'bob')
    await Promise.all([crew.end('ada', 'SIGKILL'), crew.end('bob', 'SIGKILL')])
    crew.start('bob')
    crew.start('ada')
    await crew.polls('ada', 'bob')
  },
)

test(
  'the nodes of the event log guide keep and read all events after every stop, kill, pause and restart',
  { timeout: 600_000 },
  async () => {
    const ids = ['a', 'b', 'c']
    const ports = [await freePort(), await freePort(), await freePort()]
    const url = (index: number) => `http://127.0.0.1:${ports[index]}/_skerry/events`
    const dir = scratchDir()
    const nodes: SkerryCommand[] = []
    const start = async (index: number): Promise<void> => {
      const first = index === 0 ? [] : ['--registry', `http://127.0.0.1:${ports[0]}`]
      const about = ['--id', ids[index]!, '--data', join(dir, ids[index]!), '--json']
      const shared = ['--port', `${ports[index]}`, '--cluster', 'log', '--replication-factor', '3']
      nodes[index] = new SkerryCommand(['serve', ...about, ...shared, ...first])
      await nodes[index].firstLine()
    }
    const put: string[] = []
    /** Puts an event at a node, again and again under its key until enough nodes have it. */
    const putAt = async (index: number): Promise<void> => {
      const key = generateKey()
      const body = JSON.stringify({ number: put.length })
      const status = async () =>
        (await fetch(`${url(index)}?key=${key}`, { method: 'POST', body })).status
      await expect.poll(status, PATIENCE).toBe(201)
      put.push(key)
    }
    const keysAt = async (index: number): Promise<string[]> => {
      const lines = (await (await fetch(url(index))).text()).trim().split('\n')
      return lines.map((line) => (JSON.parse(line) as { key: string }).key)
    }
    for (const index of [2, 1, 0]) await start(index)
    await putAt(1)
    for (const [index, signal] of [
      [0, 'SIGKILL'],
      [1, 'SIGTERM'],
      [2, 'SIGSTOP'],
      [0, 'SIGTERM'],
      [2, 'SIGKILL'],
    ] as const) {
      const other = (index + 1) % 3
      nodes[index]!.kill(signal)
      if (signal !== 'SIGSTOP') await nodes[index]!.ending()
      await putAt(other)
      await expect.poll(() => keysAt(other), PATIENCE).toEqual(put.toSorted())
      if (signal === 'SIGSTOP') nodes[index]!.kill('SIGCONT')
      else await start(index)
      await putAt(index)
      await expect.poll(() => keysAt(index), PATIENCE).toEqual(put.toSorted())
    }
  },
)
