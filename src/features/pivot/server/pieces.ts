import type { FastifyReply } from 'fastify'
import { PassThrough } from 'node:stream'
import { clientOf } from '../../../server/access/client.ts'
import { machineEnv } from '../../../server/machine/env.ts'
import { sendPieces } from '../../../server/rest/compression.ts'

/** A response that turns into a stream when its first piece is sent. A short response is left to the route. */
export class Pieces {
  readonly #reply: FastifyReply
  #stream: PassThrough | undefined
  #resume: () => void = () => undefined
  #leave: () => void = () => undefined

  constructor(reply: FastifyReply) {
    this.#reply = reply
  }

  /** Waits for a place among the lists that are read at once. It is given back once the response has its memory. */
  async admit(): Promise<() => void> {
    const { request, server } = this.#reply
    this.#leave = await server.capacity.lists.take(clientOf(request.principal, request.ip), 1)
    await machineEnv.nextSlice?.(false)
    return this.#leave
  }

  /**
   * Sends the next part of the body, and resolves when the HTTP client can take more. Rejects if it has disconnected.
   */
  async send(piece: string): Promise<void> {
    const { raw, server } = this.#reply
    if (this.#stream === undefined) {
      await server.capacity.hold(this.#reply, 2 * server.initialConfig.bodyLimit!)
      this.#leave()
      this.#stream = new PassThrough({ objectMode: true, highWaterMark: 1 })
      this.#stream.on('drain', () => this.#resume()).on('error', () => raw.destroy())
      raw.once('close', () => this.#resume())
      void sendPieces(this.#reply, this.#stream)
    }
    if (!raw.destroyed && !this.#stream.write(piece)) {
      await new Promise<void>((resolve) => (this.#resume = resolve))
    }
    if (raw.destroyed) throw new Error('the caller has gone')
  }

  /** Aborts a started stream, so that the caller can't mistake it for a complete list. Otherwise rethrows the error. */
  abort(error: unknown): undefined {
    this.#leave()
    if (this.#stream === undefined) throw error
    const { raw, request, server } = this.#reply
    if (!raw.destroyed) server.logCutOff?.(error, request)
    // Keep the error out of the stream, or Fastify would log it again if no header is sent yet.
    raw.destroy()
  }

  /** Ends the stream with its last piece. Returns false if no stream has begun. */
  async end(rest: string | undefined): Promise<boolean> {
    await this.#reply.server.capacity.hold(this.#reply, rest?.length ?? 0)
    this.#leave()
    if (rest !== undefined) this.#stream?.end(rest)
    return this.#stream !== undefined
  }
}
