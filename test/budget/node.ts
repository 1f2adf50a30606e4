import { type ChildProcess, fork, type Serializable } from 'node:child_process'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { text as readAll } from 'node:stream/consumers'
import { finished } from 'node:stream/promises'
import { request as undiciRequest } from 'undici'
import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import type { ServerOptions } from '../../src/index.ts'
import { bundledProgram } from '../support/programs.ts'
import { PATIENT_EVENTS } from '../server/running.ts'

/** The options of tests at the limits, which a busy machine makes slow. */
export const PATIENCE = { timeout: 300_000 }

/**
 * The options of a node that keeps events alone. On a busy machine, one at the limits outlasts the default timeouts.
 */
export const WITH_EVENTS = {
  cluster: { name: 'c' },
  events: PATIENT_EVENTS,
  replicationFactor: 1,
}

/** An object with so many fields. */
export function members(count: number, prefix = 'm'): string {
  return `{${Array.from({ length: count }, (_, at) => `"${prefix}${at}":1`).join()}}`
}

/** A run by hand uses full sizes. */
export const IS_BY_HAND = process.env['BUDGET_REQUESTS'] !== undefined

const FULL_HEAP = ['--max-old-space-size=256']

/** Half of the full heap, in both generations. */
const SMALL_HEAP = ['--max-old-space-size=140', '--max-semi-space-size=4']

/**
 * Converts a size for the full heap into that for {@link CappedNode.scaled}. A node's budgets are shares of its heap,
 * so half of the data fills half of the heap in the same way, in half the time. Less would not do: texts below 4 MiB
 * take other ways through the store.
 */
export function scaled(size: number): number {
  return IS_BY_HAND ? size : Math.round(size / 2)
}

/** Leaves the deadline of a request to its test. */
const NO_TIMEOUTS = { headersTimeout: 0, bodyTimeout: 0 }

/** A request by HTTP. */
export type Plain = [method: string, path: string, body?: string, type?: string]

export interface CappedOptions extends ServerOptions {
  /** The number of entries in `small/*` before the node listens or links. */
  readonly entries?: number
  /** The timestamp up to which tombstones count as collected. A peer's older versions are withheld. */
  readonly horizon?: number
}

/** Sends requests on one connection without waiting for answers; resolves to their statuses. */
export async function pipeline(url: string, requests: readonly Plain[]): Promise<number[]> {
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  const texts = requests.map(([method, path, body = ''], at) => {
    const connection = at === requests.length - 1 ? 'close' : 'keep-alive'
    const headers = `host: localhost\r\nconnection: ${connection}\r\ncontent-length: ${body.length}`
    return `${method} /${path} HTTP/1.1\r\n${headers}\r\n\r\n${body}`
  })
  socket.write(texts.join(''))
  const answers = await readAll(socket)
  return Array.from(answers.matchAll(/HTTP\/1\.1 (\d+)/g), ([, status]) => Number(status))
}

/** A node in a process of its own, with a limited heap. */
export class CappedNode {
  readonly url: string
  readonly #child: ChildProcess

  /** Use {@link start}. */
  constructor(child: ChildProcess, url: string) {
    this.#child = child
    this.url = url
  }

  /** Starts a node with a heap of 256 MB, for requests at the stated limits. */
  static start(options: CappedOptions = {}): Promise<CappedNode> {
    return CappedNode.#start(options, FULL_HEAP)
  }

  /** Starts a node for loads that only have to exceed its heap. Their sizes go through {@link scaled}. */
  static scaled(options: CappedOptions = {}): Promise<CappedNode> {
    return CappedNode.#start(options, IS_BY_HAND ? FULL_HEAP : SMALL_HEAP)
  }

  static async #start(options: CappedOptions, heap: readonly string[]): Promise<CappedNode> {
    const program = await bundledProgram('test/budget/processes/capped.ts')
    const child = fork(program, [JSON.stringify(options)], {
      // Collect on one thread: long texts cause many collections, and the other cores are busy.
      execArgv: [...heap, '--expose-gc', '--single-threaded-gc'],
      stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    let said = ''
    child.stderr!.on('data', (chunk: Buffer) => {
      said += chunk.toString()
      process.stderr.write(chunk)
    })
    const [url] = (await Promise.race([once(child, 'message'), once(child, 'close')])) as [unknown]
    if (typeof url === 'string') return new CappedNode(child, url)
    const end = child.signalCode ?? child.exitCode
    throw new Error(`the node ended at its start with ${end}: ${said}`)
  }

  get pid(): number {
    return this.#child.pid!
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await once(this.#child, 'exit')
  }

  /** Sends a request; resolves to its status and its answer. */
  async send(...request: Plain) {
    const { body, statusCode } = await this.#request(...request)
    const text = await body.text()
    return { status: statusCode, text, code: /"code":"SKERRY_(\w+)"/.exec(text)?.[1] }
  }

  /** Sends a request, and drops the answer as it arrives. */
  async status(...request: Plain): Promise<number> {
    const { body, statusCode } = await this.#request(...request)
    await finished(body.resume())
    return statusCode
  }

  /** Avoids `fetch`, which spends half as much time on a long body as the node does. */
  #request(method: string, path: string, body?: string, type = 'application/json') {
    const headers = { 'content-type': type, 'accept-encoding': 'identity' }
    return undiciRequest(`${this.url}/${path}`, {
      method,
      headers,
      body: body ?? null,
      ...NO_TIMEOUTS,
    })
  }

  async versionOf(path: string): Promise<string | undefined> {
    const { headers } = await fetch(`${this.url}/${path}`, { method: 'HEAD' })
    return /[0-9a-f]{24}/.exec(headers.get('etag') ?? '')?.[0]
  }

  /** Stores an event, and resolves to its key. */
  async storeEvent(event: string): Promise<string> {
    const { status, text } = await this.send('POST', '_skerry/events', event)
    expect(status, text).toBe(201)
    return (JSON.parse(text) as { key: string }).key
  }

  /** Writes so many small entries below `parent`. */
  async fill(parent: string, count: number): Promise<void> {
    await this.#ask([parent, count])
  }

  /** Opens an endless answer, which stays unread until the test reads it. */
  async stream(path: string): Promise<IncomingMessage> {
    const request = get(`${this.url}/${path}`)
    onTestFinished(() => void request.destroy())
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    return response.on('error', () => undefined)
  }

  /** Opens the socket of a client or a subscriber, and waits for the first message. */
  async socket(path = '_skerry/live?protocol=2'): Promise<WebSocket> {
    const socket = new WebSocket(`${this.url.replace('http', 'ws')}/${path}`)
    onTestFinished(() => socket.terminate())
    await once(socket, 'message')
    return socket.on('error', () => undefined)
  }

  /**
   * Sends messages on a new socket, all at once. Resolves to the answer to id 1, or to the reason why the socket was
   * closed.
   */
  async tell(...messages: string[]): Promise<string> {
    const socket = await this.socket()
    const said = new Promise<string>((resolve) => {
      socket.on('message', (data: Buffer) => {
        if (data.toString('latin1', 0, 2) === '1\n') resolve(data.toString())
      })
      socket.on('close', (code, reason) => resolve(`${code} ${reason.toString()}`))
    })
    for (const message of messages) socket.send(message)
    return said.finally(() => socket.terminate())
  }

  /** The heap that is in use after a garbage collection, in megabytes. */
  async heapMb(): Promise<number> {
    return (await this.#ask('heap')) as number
  }

  async assertAlive(): Promise<void> {
    expect(await this.status('GET', 'healthz')).toBe(200)
  }

  #ask(question: Serializable): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const ended = () => reject(new Error('the node has ended'))
      this.#child.once('exit', ended)
      this.#child.once('message', (answer) => {
        this.#child.off('exit', ended)
        resolve(answer)
      })
      this.#child.send(question)
    })
  }
}
