import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import type { ServerOptions } from '../../src/index.ts'
import { bundledProgram } from '../programs.ts'

/** The longest turn that any valid request may cause, in milliseconds of the processor. */
const MAX_TURN_MS = 250

/**
 * The options of tests at the limits. A busy machine stretches processor time too, through shared cores and caches.
 * That only ever adds time, so a test gets three attempts: a real fault fails all of them.
 */
export const PATIENCE = { timeout: 300_000, retry: 2 }

/** An object with so many members. */
export function members(count: number, prefix = 'm'): string {
  return `{${Array.from({ length: count }, (_, at) => `"${prefix}${at}":1`).join()}}`
}

/** A node in a process of its own, with a heap of 256 MB. */
export class CappedNode {
  readonly url: string
  readonly #child: ChildProcess

  /** Use {@link start}. */
  constructor(child: ChildProcess, url: string) {
    this.#child = child
    this.url = url
  }

  /** @param options `entries` fills `small/*` with so many entries before the node listens or links */
  static async start(options: ServerOptions & { entries?: number } = {}): Promise<CappedNode> {
    const program = await bundledProgram('test/budget/processes/capped.ts')
    const child = fork(program, [JSON.stringify(options)], {
      execArgv: ['--max-old-space-size=256'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    const [url] = (await Promise.race([once(child, 'message'), once(child, 'exit')])) as [unknown]
    if (typeof url !== 'string') throw new Error('the node did not start')
    return new CappedNode(child, url)
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await once(this.#child, 'exit')
  }

  /** Sends a request; resolves to its status and the beginning of the answer. */
  async send(method: string, path: string, body?: string, type = 'application/json') {
    const headers = { 'content-type': type, 'accept-encoding': 'identity' }
    const response = await fetch(`${this.url}/${path}`, {
      method,
      headers,
      ...(body !== undefined && { body }),
    })
    const text = await response.text()
    return { status: response.status, text, code: /"code":"SKERRY_(\w+)"/.exec(text)?.[1] }
  }

  /** Opens the socket of a client, and waits for the greeting. */
  async socket(): Promise<WebSocket> {
    const socket = new WebSocket(`${this.url.replace('http', 'ws')}/_skerry/live`)
    onTestFinished(() => socket.terminate())
    await once(socket, 'message')
    return socket.on('error', () => undefined)
  }

  /** Sends a message on a new socket; resolves to the answer, or to the reason why the socket was closed. */
  async tell(message: string): Promise<string> {
    const socket = await this.socket()
    socket.send(message)
    const said = await Promise.race([once(socket, 'message'), once(socket, 'close')])
    socket.terminate()
    return said.join(' ')
  }

  /** The longest turn of its event loop since the last call, in milliseconds of the processor. */
  async longestTurn(): Promise<number> {
    return new Promise((resolve, reject) => {
      const ended = () => reject(new Error('the node has ended'))
      this.#child.once('exit', ended)
      this.#child.once('message', (longest) => {
        this.#child.off('exit', ended)
        resolve(longest as number)
      })
      this.#child.send('report')
    })
  }

  /** Fails if the process has ended, or if others had to wait for their turn for too long. */
  async assertShared(what: string, mostMs = MAX_TURN_MS): Promise<number> {
    const longestMs = await this.longestTurn()
    if (process.env['BUDGET_SHOW']) console.log(`${Math.round(longestMs)} ms: ${what}`)
    expect(longestMs, what).toBeLessThan(mostMs)
    return longestMs
  }
}
