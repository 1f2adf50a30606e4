import { type Env, randomId } from '../../../core/env.ts'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import type { LeaderRelay, LeaderRequest } from '../../../store/store.ts'
import type { Keyspace } from './keyspace.ts'

/**
 * The first line of a request or reply that servers exchange over Redis pub/sub. It starts with `lease` for
 * compatibility: older releases treat such a message as a harmless lease notification.
 */
export const RELAYED = 'lease relayed'

/** A request, or the reply to the request with the same id. */
interface Relayed {
  readonly id: string
  readonly request?: LeaderRequest
  readonly failure?: Pick<SkerryError, 'code' | 'status' | 'message'>
}

/** Forwards requests to the server that holds the lease, over Redis pub/sub. */
export class RedisRelay implements LeaderRelay {
  handler: LeaderRelay['handler']
  readonly #keyspace: Keyspace
  readonly #env: Env
  readonly #timeoutMs: number
  readonly #pending = new Map<string, (failure: Relayed['failure']) => void>()

  constructor(keyspace: Keyspace, env: Env, timeoutMs: number) {
    this.#keyspace = keyspace
    this.#env = env
    this.#timeoutMs = timeoutMs
  }

  async ask(request: LeaderRequest): Promise<void> {
    const id = randomId(this.#env)
    const answer = new Promise<Relayed['failure']>((resolve) => this.#pending.set(id, resolve))
    const giveUp = () => this.#pending.get(id)?.(skerryError('LEASE_LOST'))
    const cancel = this.#env.setTimer(this.#timeoutMs, giveUp)
    try {
      await this.#publish({ id, request })
      const failure = await answer
      if (failure) throw new SkerryError(failure.code, failure.status, failure.message)
    } finally {
      cancel()
      this.#pending.delete(id)
    }
  }

  /** Handles a request or reply that arrived over Redis pub/sub. The sender may be this server itself. */
  async receive(text: string): Promise<void> {
    const { id, request, failure } = JSON.parse(text) as Relayed
    if (request === undefined) return this.#pending.get(id)?.(failure)
    if (this.handler === undefined) return
    try {
      await this.handler(request)
    } catch (error) {
      const { code, status, message } =
        error instanceof SkerryError ? error : skerryError('INTERNAL')
      return this.#publish({ id, failure: { code, status, message } })
    }
    await this.#publish({ id })
  }

  async #publish(message: Relayed): Promise<void> {
    const { client, channel } = this.#keyspace
    await this.#keyspace.try(() =>
      client.publish(channel, `${RELAYED}\n${JSON.stringify(message)}`),
    )
  }
}
