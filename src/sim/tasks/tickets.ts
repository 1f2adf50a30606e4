import type { TaskTry } from '../../features/tasks/definition.ts'
import type { Change } from '../../store/entry-store.ts'
import type { World } from '../world.ts'

/** The data of a simulated task. Each `set` has a ticket of its own. */
export interface TaskData {
  readonly dueAt: number
  readonly ticket: string
  /** True if each try of the task fails. */
  readonly isHopeless: boolean
}

export interface Ticket extends TaskData {
  readonly path: string
  readonly hasEffect: boolean
  /** Set once the node that runs the task has stored it. */
  hasArrived: boolean
  /** `in time` if the task must never run again; `late` if it may have begun. */
  cancelled: 'in time' | 'late' | undefined
  key: string | undefined
}

export const isTaskPath = (path: string) => /^(charges|notes)\//.test(path)

const readTask = (data: string | null | undefined) =>
  data ? (JSON.parse(data) as TaskData & { tries?: number }) : undefined

/** Keeps account of the scheduled tasks of a simulation, and checks each try against it. */
export class Tickets {
  readonly all = new Map<string, Ticket>()
  readonly #world: World
  readonly #ticketsByKey = new Map<string, string>()
  readonly #cancelledPaths = new Set<string>()

  constructor(world: World) {
    this.#world = world
  }

  issue(path: string, dueAt: number, isHopeless: boolean): TaskData {
    const data = { dueAt, ticket: `t${this.all.size}`, isHopeless }
    const hasEffect = path.startsWith('charges/')
    const state = { hasArrived: false, cancelled: undefined, key: undefined }
    this.all.set(data.ticket, { ...data, path, hasEffect, ...state })
    return data
  }

  /** Records that somebody has asked to cancel or replace whatever task the path has. */
  noteCancelRequest(path: string): void {
    this.#cancelledPaths.add(path)
    for (const ticket of this.all.values()) if (ticket.path === path) ticket.cancelled ??= 'late'
  }

  /** Follows the commits of the node that runs the tasks. */
  noteChange({ entry, before, after, from }: Change): void {
    if (!isTaskPath(entry.path)) return
    const old = readTask(before?.data)
    const now = readTask(after?.data)
    if (now) this.all.get(now.ticket)!.hasArrived = true
    if (old && old.ticket !== now?.ticket && old.tries === undefined)
      this.all.get(old.ticket)!.cancelled = 'in time'
    // The shop's cancel of an earlier task may be dated after the office has set this one.
    if (old && !now && from !== '' && this.#cancelledPaths.has(entry.path))
      this.all.get(old.ticket)!.cancelled ??= 'late'
  }

  /** Returns a function that takes the account back to now, as a restore does with the data. */
  mark(): () => void {
    const marked = new Map(Array.from(this.all, ([name, ticket]) => [name, { ...ticket }]))
    return () => {
      for (const [name, ticket] of this.all) {
        ticket.hasArrived = marked.get(name)?.hasArrived ?? false
        if (marked.get(name)?.cancelled !== 'in time') ticket.cancelled &&= 'late'
      }
    }
  }

  /** Checks the start of an effect, or of the `run` of a task without one. */
  checkTry({ ticket: name }: TaskData, { key, now, attempt }: TaskTry): void {
    const world = this.#world
    const ticket = this.all.get(name)!
    if (ticket.cancelled === 'in time') world.fail('cancel', `${name} runs after its cancel`)
    if (attempt === 1 && now < ticket.dueAt)
      world.fail('early', `${name} runs ${ticket.dueAt - now} ms early`)
    if ((ticket.key ??= key) !== key) world.fail('key', `${name} runs under a second key`)
    const owner = this.#ticketsByKey.get(key) ?? name
    if (owner !== name) world.fail('key', `${name} has the key of ${owner}`)
    this.#ticketsByKey.set(key, name)
  }

  /**
   * Checks the data after all faults have ended.
   * @param receipts the ticket of each committed `run`
   * @param total the counter to which each `run` adds 1; undefined if it is uncertain
   * @param reported the paths of the tasks that the operator has been told of
   */
  checkOutcomes(
    receipts: readonly string[],
    total: number | undefined,
    reported: ReadonlySet<string>,
  ): void {
    const world = this.#world
    const repeated = receipts.find((name, at) => receipts.indexOf(name) !== at)
    if (repeated) world.fail('once', `the writes of ${repeated} have committed twice`)
    if (total !== undefined && total !== receipts.length)
      world.fail('once', `${receipts.length} runs have added ${total}`)
    for (const [name, { path, hasArrived, cancelled, key }] of this.all) {
      const hasRun = receipts.includes(name)
      if (hasRun && key === undefined) world.fail('key', `${name} has ended without its effect`)
      if (hasArrived && !cancelled && !hasRun && !reported.has(path))
        world.fail('progress', `${name} has not run, and is not reported`)
    }
  }
}
