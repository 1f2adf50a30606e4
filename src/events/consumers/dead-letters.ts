import { wallMs } from '../../core/env.ts'
import type { Records } from '../log/records.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { ConsumerHost } from './host.ts'
import { progressKeys } from './unread.ts'

export interface DeadLetterHost extends Pick<
  ConsumerHost,
  'env' | 'records' | 'deadLettered' | 'runInBackground'
> {
  /** Present if the nodes keep the dead letters. The open ones are then the finding, and not the last one. */
  readonly queue?: { readonly size: number } | undefined
}

export function lastDeadLetterOf(records: Records, name: string): ConsumerStatus['lastDeadLetter'] {
  const text = records.latest(progressKeys(name).deadLetter)
  return text === undefined ? undefined : (JSON.parse(text) as ConsumerStatus['lastDeadLetter'])
}

/** Counts a consumer's dead letters on this node. The last one is saved, so that a restart does not end its finding. */
export class DeadLetters {
  readonly #host: DeadLetterHost
  readonly #name: string
  #count = 0
  #last: ConsumerStatus['lastDeadLetter']

  constructor(host: DeadLetterHost, name: string) {
    this.#host = host
    this.#name = name
  }

  get status(): Pick<ConsumerStatus, 'deadLetters' | 'lastDeadLetter' | 'openDeadLetters'> {
    const { queue } = this.#host
    return {
      ...(queue && { openDeadLetters: queue.size }),
      ...(this.#count > 0 && { deadLetters: this.#count }),
      ...(this.#last && { lastDeadLetter: this.#last }),
    }
  }

  load(): void {
    this.#last = lastDeadLetterOf(this.#host.records, this.#name)
  }

  add(key: string, error: unknown): void {
    this.#count++
    if (!this.#host.queue) this.#saveLast(key)
    this.#host.deadLettered(this.#name, key, error)
  }

  #saveLast(key: string): void {
    const { env, records } = this.#host
    this.#last = { key, atMs: wallMs(env) }
    const change = { key: progressKeys(this.#name).deadLetter, value: JSON.stringify(this.#last) }
    // A failed write must not pass the event to `deadLetter` again.
    this.#host.runInBackground(() => records.write([change]))
  }
}
