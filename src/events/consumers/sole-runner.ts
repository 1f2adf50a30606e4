import { type Records, segment } from '../log/records.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { ReplicaPage } from '../peers/storage.ts'
import type { ConsumerHost } from './host.ts'
import { hasNotes } from './notes.ts'
import { progressKeys } from './unread.ts'

type Host = Pick<ConsumerHost, 'id' | 'records' | 'peers' | 'waiting'>

/** Another member's consumer of the same name. */
interface Rival extends Pick<ConsumerStatus, 'waiting' | 'shared'> {
  readonly isRunning: boolean
}

/** The record of a consumer that may not handle events. It holds the id of the member that it waits for, if any. */
const waitingKey = (name: string): string => `waiting/${segment(name)}`

export function readWaiting(records: Records, name: string): Pick<ConsumerStatus, 'waiting'> {
  return describeWaiting(records.latest(waitingKey(name)))
}

export async function clearWaiting(records: Records, name: string): Promise<void> {
  const key = waitingKey(name)
  if (records.latest(key) !== undefined) await records.write([{ key }])
}

function describeWaiting(node: string | undefined): Pick<ConsumerStatus, 'waiting'> {
  if (node === undefined) return {}
  return { waiting: node === '' ? {} : { node } }
}

/**
 * Lets only one member handle the events of an unshared consumer, by the statuses that come with each page of events.
 *
 * - A new consumer waits while another member has progress under its name. Of several new ones, the lowest id begins.
 * - Of several that run with progress, the lowest id continues.
 * - A waiting consumer does not take over from a member that stops, since it would repeat what that one has handled.
 */
export class SoleRunner {
  readonly #host: Host
  readonly #name: string
  readonly #rivals = new Map<string, Rival>()
  /** The member that this one waits for. Empty before the first decision, and undefined while it handles events. */
  #awaited: string | undefined
  #reported: string | undefined

  constructor(host: Host, name: string) {
    const { records } = host
    this.#host = host
    this.#name = name
    const hasProgress =
      records.latest(progressKeys(name).position) !== undefined || hasNotes(records, name)
    this.#awaited = records.latest(waitingKey(name)) ?? (hasProgress ? undefined : '')
    if (this.#awaited) this.#rivals.set(this.#awaited, { isRunning: false })
  }

  get status(): Pick<ConsumerStatus, 'waiting'> {
    return describeWaiting(this.#awaited)
  }

  get mustWait(): boolean {
    return this.#findWinner() !== undefined
  }

  notePeer(peer: string, { consumers = [], stoppedConsumers = [] }: Partial<ReplicaPage>): void {
    const running = consumers.find(({ name }) => name === this.#name)
    const found = running ?? stoppedConsumers.find(({ name }) => name === this.#name)
    if (found) this.#rivals.set(peer, { ...found, isRunning: found === running })
    else this.#rivals.delete(peer)
  }

  /** Call this before the progress is first saved, so that a restart does not take that for handled events. */
  async save(): Promise<void> {
    const { records } = this.#host
    const key = waitingKey(this.#name)
    if (records.get(key) !== this.#awaited) await records.write([{ key, value: this.#awaited }])
  }

  /** Resolves to true if this member may handle events. Call it after a read that has asked the peers. */
  async decide(): Promise<boolean> {
    this.#awaited = this.#findWinner()
    this.#report()
    await this.save()
    return this.#awaited === undefined
  }

  /** A wait for a rival that has yet to decide is not reported, since it ends by itself. */
  #report(): void {
    const awaited = this.#awaited
    const owner = awaited && !this.#rivals.get(awaited)!.waiting ? awaited : undefined
    if (owner !== undefined && owner !== this.#reported) this.#host.waiting(this.#name, owner)
    this.#reported = owner
  }

  #findWinner(): string | undefined {
    const ids = [...this.#rivals.keys()].sort()
    const owners = ids.filter((id) => !this.#rivals.get(id)!.waiting)
    if (this.#awaited === undefined) return owners.find((id) => this.#outranks(id))
    return owners[0] ?? ids.find((id) => this.#mayBegin(id))
  }

  /** A shared consumer outranks none, since it waits while a member runs its name unshared. */
  #outranks(id: string): boolean {
    const { isRunning, shared } = this.#rivals.get(id)!
    return (
      isRunning && !shared && id < this.#host.id && this.#host.peers.get(id)?.available === true
    )
  }

  /** A rival with a higher id may begin too, until it says that it waits. */
  #mayBegin(id: string): boolean {
    const { isRunning, waiting } = this.#rivals.get(id)!
    return isRunning && (id < this.#host.id || waiting?.node === undefined)
  }
}
