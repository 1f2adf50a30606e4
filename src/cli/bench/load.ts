import { once } from 'node:events'
// The client of node:http takes over twice the CPU time for a request, and would limit the measured rates.
import { Pool } from 'undici'
import { WebSocket } from 'ws'
import { addressAt } from '../../core/address.ts'
import { skerryError } from '../../core/errors.ts'
import { reasonOf } from '../../core/reason.ts'

/** The number of concurrent requests in a measurement. */
export const CONNECTIONS = 64

export const SUBSCRIBERS = 100

/** Concurrent writers in the delivery measurement, each with its own entry. */
export const WRITERS = 16

const PATHS = 1024

/** Unmeasured time for JIT warm-up, as a share of the measured time. */
const WARMUP = 0.25

const TIMEOUT_MS = 30_000

/** Matches one delivered change in a WebSocket message, from Skerry or from the baseline server. */
const CHANGE = /"path":"\/\d+\/data"/g

export interface Target {
  readonly url: string
  readonly token?: string
  /** The path below which the benchmark writes its entries. */
  readonly path: string
}

export interface Figures {
  readonly perSecond: number
  /**
   * The 99th percentile of request latency. When deliveries to subscribers are measured, the requests are the writes.
   */
  readonly p99Ms: number
}

export class Load {
  readonly #target: Target
  readonly #headers: Readonly<Record<string, string>>
  readonly #seconds: number
  readonly #stopped: AbortSignal
  readonly #pool: Pool
  /** The URL path above all entries, with the prefix of a proxy. */
  readonly #base: string

  constructor(target: Target, seconds: number, stopped: AbortSignal) {
    this.#target = target
    this.#seconds = seconds
    this.#stopped = stopped
    const { url, token, path } = target
    this.#base = new URL(addressAt(url, path)).pathname
    this.#headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
    const limits = { headersTimeout: TIMEOUT_MS, bodyTimeout: TIMEOUT_MS }
    this.#pool = new Pool(new URL(url).origin, { ...limits, connections: CONNECTIONS })
  }

  writes(): Promise<Figures> {
    const data = JSON.stringify({ name: 'Ada', born: 1815, about: 'x'.repeat(60) })
    return this.#run(CONNECTIONS, (n) => this.ask('POST', `writes/${n % PATHS}`, data))
  }

  /** Measures reads of single entries. */
  async reads(): Promise<Figures> {
    for (let n = 0; n < PATHS; n += CONNECTIONS) {
      const some = Array.from({ length: CONNECTIONS }, (_, at) => `writes/${n + at}`)
      await Promise.all(some.map((path) => this.ask('POST', path, '{"name":"Ada"}')))
    }
    return this.#run(CONNECTIONS, (n) => this.ask('GET', `writes/${n % PATHS}`))
  }

  /** Measures the changes delivered per second, summed over all subscribers. */
  async deliveries(): Promise<Figures> {
    for (let n = 0; n < WRITERS; n++) await this.ask('POST', `live/${n}`, '0')
    let seen = 0
    const count = (frame: Buffer): void =>
      void (seen += frame.toString().match(CHANGE)?.length ?? 0)
    const sockets = await Promise.all(
      Array.from({ length: SUBSCRIBERS }, () => this.#subscriber(count)),
    )
    try {
      const write = (n: number): Promise<void> => this.ask('POST', `live/${n % WRITERS}`, `${n}`)
      return await this.#run(WRITERS, write, () => seen)
    } finally {
      for (const socket of sockets) socket.terminate()
    }
  }

  /** @throws SKERRY_BENCH_FAILED if the answer is an error, SKERRY_NODE_UNREACHABLE if there is none */
  async ask(method: 'GET' | 'POST' | 'DELETE', path: string, body?: string): Promise<void> {
    const { url } = this.#target
    const answer = await this.#pool
      .request({
        ...{ method, path: `${this.#base}/${path}`, headers: this.#headers },
        ...(body !== undefined && { body }),
      })
      .catch((error: Error) => {
        throw skerryError('NODE_UNREACHABLE', url, reasonOf(error))
      })
    const text = await answer.body.text()
    if (answer.statusCode < 300) return
    throw skerryError('BENCH_FAILED', `${url} answered ${answer.statusCode}: ${text.slice(0, 200)}`)
  }

  /** Deletes the written entries, then closes. */
  async clean(): Promise<void> {
    try {
      for (const glob of ['writes/*', 'live/*']) await this.ask('DELETE', glob)
    } finally {
      await this.close()
    }
  }

  async close(): Promise<void> {
    await this.#pool.close()
  }

  /**
   * Runs concurrent workers through the warm-up and the measured time.
   * @param counted returns the running total to measure; by default requests are counted
   */
  async #run(
    workers: number,
    request: (n: number) => Promise<void>,
    counted?: () => number,
  ): Promise<Figures> {
    let n = 0
    let over = false
    let times: number[] = []
    const work = async (): Promise<void> => {
      while (!over) {
        const start = performance.now()
        await request(n++)
        times.push(performance.now() - start)
      }
    }
    const working = Promise.all(Array.from({ length: workers }, work))
    try {
      await Promise.race([working, this.#elapsed(WARMUP)])
      times = []
      const before = counted?.() ?? 0
      const start = performance.now()
      await Promise.race([working, this.#elapsed(1)])
      const count = (): number => (counted === undefined ? times.length : counted() - before)
      // Extend a measurement without any answer, since a rate of 0 gives no ratio.
      while (count() === 0 && performance.now() - start < TIMEOUT_MS) {
        await Promise.race([working, this.#elapsed(WARMUP)])
      }
      const seconds = (performance.now() - start) / 1000
      return { perSecond: count() / seconds, p99Ms: percentile(times, 0.99) }
    } finally {
      over = true
      await working.catch(() => undefined)
    }
  }

  /**
   * Waits for a fraction of the duration of a measurement.
   * @throws SKERRY_BENCH_FAILED after a stop signal
   */
  async #elapsed(share: number): Promise<void> {
    const stopped = skerryError('BENCH_FAILED', 'it was told to stop')
    if (this.#stopped.aborted) throw stopped
    await new Promise<void>((resolve, reject) => {
      const stop = (): void => {
        clearTimeout(timer)
        reject(stopped)
      }
      const timer = setTimeout(
        () => {
          this.#stopped.removeEventListener('abort', stop)
          resolve()
        },
        this.#seconds * share * 1000,
      )
      this.#stopped.addEventListener('abort', stop, { once: true })
    })
  }

  /** Opens a subscription, and resolves once it has its snapshot. */
  async #subscriber(frame: (frame: Buffer) => void): Promise<WebSocket> {
    const { url } = this.#target
    const address = new URL(`${this.#base}/live/*`, url.replace(/^http/, 'ws'))
    const socket = new WebSocket(address, { headers: this.#headers, perMessageDeflate: false })
    try {
      await once(socket, 'message', { signal: AbortSignal.timeout(TIMEOUT_MS) })
    } catch (error) {
      socket.on('error', () => undefined).terminate()
      throw skerryError('NODE_UNREACHABLE', url, reasonOf(error))
    }
    return socket.on('message', frame).on('error', () => socket.terminate())
  }
}

function percentile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0
}
