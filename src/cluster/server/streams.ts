import { once } from 'node:events'
import type { FastifyInstance, FastifyReply } from 'fastify'
import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { clientOf, ClientCounts } from '../../server/access/client.ts'

/** The maximum number of streaming HTTP responses that a node keeps open. */
const STREAMS_MAX = 256
/** The maximum number of streaming HTTP responses per caller, to leave room for others. */
const STREAMS_OF_CALLER = 64
/** The interval at which a streaming response gets an empty line as a keep-alive. */
const PULSE_MS = 5_000
/** The buffered size at which a slow reader is disconnected. */
const WAITING_BYTES_MAX = 4 * 1024 * 1024

const HEAD = {
  'content-type': 'application/x-ndjson',
  'cache-control': 'no-store',
  // By default nginx buffers a response until it ends or has several kilobytes.
  'x-accel-buffering': 'no',
}

/** An open-ended NDJSON response, with empty lines as keep-alives. `send` adds the line break. */
export interface LiveStream {
  /** False once the stream has ended; later lines are dropped. */
  readonly open: boolean
  send(line: string): void
  /** Resolves when the stream's buffer has room for more lines, or when the stream has ended. */
  drained(): Promise<void>
  end(): void
}

const ofServers = new WeakMap<object, Streams>()

/** Returns the streams of a node. Its cluster and its events share them, and they end when it stops. */
export function streamsOf(app: FastifyInstance, env: Env): Streams {
  const known = ofServers.get(app.server)
  if (known) return known
  const streams = new Streams(env)
  ofServers.set(app.server, streams)
  app.addHook('preClose', async () => streams.close())
  return streams
}

/** Tracks a node's streaming HTTP responses. They never finish by themselves, so a shutdown ends them. */
export class Streams {
  readonly #env: Env
  readonly #open = new Set<LiveStream>()
  readonly #perCaller = new ClientCounts(STREAMS_OF_CALLER)
  #closed = false

  constructor(env: Env) {
    this.#env = env
  }

  get size(): number {
    return this.#open.size
  }

  /**
   * Starts a streaming HTTP response, and returns the stream to write lines to.
   * @param over called once when the stream ends, whichever side ended it
   * @throws SKERRY_SOCKETS_FULL, SKERRY_CLIENT_SOCKETS_FULL, SKERRY_NOT_READY
   */
  begin(reply: FastifyReply, over: () => void): LiveStream {
    if (this.#closed) throw skerryError('NOT_READY')
    if (this.#open.size >= STREAMS_MAX) throw skerryError('SOCKETS_FULL', STREAMS_MAX)
    const caller = clientOf(reply.request.principal, reply.request.ip)
    if (!this.#perCaller.take(caller)) throw skerryError('CLIENT_SOCKETS_FULL', STREAMS_OF_CALLER)
    const { raw } = reply
    reply.hijack()
    for (const [name, value] of Object.entries(reply.getHeaders())) {
      if (value !== undefined) raw.setHeader(name, value)
    }
    raw.writeHead(200, HEAD)
    // Fastify no longer handles errors of a hijacked response.
    raw.on('error', () => raw.destroy())
    let cancel: CancelTimer = () => {}
    const stream: LiveStream = {
      get open() {
        return !raw.writableEnded && !raw.destroyed
      },
      send(line) {
        if (raw.writableLength > WAITING_BYTES_MAX) raw.destroy()
        if (stream.open) raw.write(`${line}\n`)
      },
      async drained() {
        if (!stream.open || !raw.writableNeedDrain) return
        const waiting = new AbortController()
        const events = ['drain', 'close'].map((name) => once(raw, name, { signal: waiting.signal }))
        await Promise.race(events).finally(() => waiting.abort())
      },
      end: () => raw.end(),
    }
    const pulse = (): void => {
      if (!raw.writableNeedDrain) stream.send('')
      cancel = this.#env.setTimer(PULSE_MS, pulse)
    }
    const ended = (): void => {
      cancel()
      this.#perCaller.release(caller)
      this.#open.delete(stream)
      over()
    }
    // A caller that left while its token was checked causes no further `close`.
    if (raw.destroyed) queueMicrotask(ended)
    else raw.once('close', ended)
    this.#open.add(stream)
    pulse()
    return stream
  }

  /** Ends all streams, and refuses new ones. */
  close(): void {
    this.#closed = true
    for (const stream of this.#open) stream.end()
  }
}
