import { type Job, jobOf } from '../../core/backlog.ts'
import type { Env } from '../../core/env.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { Frame, Subscription } from './subscription.ts'

/** A view serves this many subscriptions at once, and then as many more of each caller. */
export const SERVED_AT_ONCE = 32

/** A relay holds as many characters as its view, within these bounds. Beyond that, a snapshot takes their place. */
const MIN_WAITING_CHARACTERS = 64 * 1024
const MAX_WAITING_CHARACTERS = 1024 * 1024

interface Due {
  deliver(): Job
}

/** Runs the relays of each caller one after the other, in time slices that no commit waits for. */
export class RelayQueues {
  readonly #env: Env
  readonly #dueByCaller = new Map<string, Set<Due>>()

  constructor(env: Env) {
    this.#env = env
  }

  add(relay: Relay): void {
    const due = this.#dueByCaller.get(relay.caller)
    if (due) due.add(relay)
    else void this.#run(relay.caller, new Set([relay]))
  }

  /** Resolves once the caller's subscriptions have been given all changes so far; undefined if they have already. */
  lag(caller: string): Promise<void> | undefined {
    const due = this.#dueByCaller.get(caller)
    return due && new Promise((resolve) => due.add({ deliver: () => jobOf(resolve) }))
  }

  async #run(caller: string, due: Set<Due>): Promise<void> {
    this.#dueByCaller.set(caller, due)
    const slice = new TimeSlice(this.#env)
    await slice.next()
    // A relay that is added again comes again in this loop.
    for (const relay of due) {
      due.delete(relay)
      await slice.each(relay.deliver(), () => undefined)
    }
    this.#dueByCaller.delete(caller)
  }
}

/** Passes the changes of one view to the further subscriptions of one caller. */
class Relay implements Due {
  readonly caller: string
  /** For each subscription, the number of changes that it has been given. */
  readonly members = new Map<Subscription, number>()
  #changes = 0
  /** The frames of the latest changes. A member who lacks an earlier change gets a snapshot. */
  #frames: Frame[] = []
  #characters = 0

  constructor(caller: string) {
    this.caller = caller
  }

  markCurrent(subscription: Subscription): void {
    this.members.set(subscription, this.#changes)
  }

  note(frame: Frame | undefined, maxCharacters: number): void {
    this.#changes++
    if (frame === undefined || this.#characters > maxCharacters) this.#takeFrames()
    else {
      this.#frames.push(frame)
      this.#characters += frame.text.length
    }
  }

  *deliver(): Job {
    const changes = this.#changes
    const frames = this.#takeFrames()
    for (const [subscription, given] of this.members) {
      const missed = changes - given
      if (missed > 0) {
        this.members.set(subscription, changes)
        if (missed > frames.length) subscription.deliver(undefined)
        else for (const frame of frames.slice(-missed)) subscription.deliver(frame)
      }
      yield
    }
  }

  #takeFrames(): Frame[] {
    this.#characters = 0
    return this.#frames.splice(0)
  }
}

/** The subscriptions of a view that has many. Those of one caller must not hold up the commits of all others. */
export class Crowd {
  readonly #queues: RelayQueues
  /** The subscriptions that get each change at once. */
  readonly #direct: Set<Subscription>
  readonly #first: Set<Subscription>
  /** The number of each caller's direct subscriptions, apart from the first ones of the view. */
  readonly #counts = new Map<string, number>()
  readonly #relays = new Map<string, Relay>()

  constructor(queues: RelayQueues, first: ReadonlySet<Subscription>) {
    this.#queues = queues
    this.#direct = new Set(first)
    this.#first = new Set(first)
  }

  add(subscription: Subscription): void {
    const { caller } = subscription
    if (caller === undefined) return void this.#direct.add(subscription)
    const count = this.#counts.get(caller) ?? 0
    if (count < SERVED_AT_ONCE) {
      this.#counts.set(caller, count + 1)
      return void this.#direct.add(subscription)
    }
    const relay = this.#relays.get(caller) ?? new Relay(caller)
    this.#relays.set(caller, relay)
    relay.markCurrent(subscription)
  }

  delete(subscription: Subscription): void {
    const { caller } = subscription
    const isDirect = this.#direct.delete(subscription)
    if (this.#first.delete(subscription) || caller === undefined) return
    if (isDirect) {
      const count = this.#counts.get(caller)! - 1
      if (count === 0) this.#counts.delete(caller)
      else this.#counts.set(caller, count)
      return
    }
    const members = this.#relays.get(caller)?.members
    if (members?.delete(subscription) && members.size === 0) this.#relays.delete(caller)
  }

  /** Notes that a subscription gets the view's present version in another way, so that no earlier patch follows. */
  markCurrent(subscription: Subscription): void {
    const { caller } = subscription
    const relay = caller === undefined ? undefined : this.#relays.get(caller)
    if (relay?.members.has(subscription)) relay.markCurrent(subscription)
  }

  /**
   * @param patch undefined for a snapshot
   * @param takeSnapshot returns undefined if the snapshot is too long to build at once
   */
  publish(
    patch: Frame | undefined,
    viewCharacters: number,
    takeSnapshot: () => Frame | undefined,
  ): void {
    const room = Math.min(Math.max(viewCharacters, MIN_WAITING_CHARACTERS), MAX_WAITING_CHARACTERS)
    for (const relay of this.#relays.values()) {
      relay.note(patch ?? takeSnapshot(), room)
      this.#queues.add(relay)
    }
    for (const subscription of this.#direct) subscription.deliver(patch)
  }
}
