import type { Entry } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { Query } from '../../core/query/query.ts'
import { Turns } from '../../core/turns.ts'
import type { Search } from '../reads/search.ts'
import { Selection } from '../reads/selection.ts'
import { Timeline } from '../reads/timeline.ts'
import { admitted, Window } from './window.ts'

/** Reads the initial contents of query views. */
export class WindowReader {
  readonly #search: Search
  readonly #env: Env
  readonly #maxCharacters: number
  /** The tail of each queue of fills. It resolves to the queue's shared time slicer. */
  readonly #queues = new Map<string, Promise<Turns>>()

  constructor(search: Search, env: Env, maxCharacters: number) {
    this.#search = search
    this.#env = env
    this.#maxCharacters = maxCharacters
  }

  /**
   * Runs the fills of a glob one at a time, since a thousand at once would each take a time slice. Indexed queries
   * have their own queue, and don't wait for scans.
   */
  enqueue(glob: string, query: Query, fill: () => Promise<void>): Promise<void> {
    const queue = `${glob}\n${this.#search.indexesFor(glob)?.serves(glob, query) === true}`
    const before = this.#queues.get(queue) ?? Promise.resolve(new Turns(this.#env))
    const filled = before.then(async (turns) => {
      if (turns.isOver) await turns.next()
      await fill()
    })
    const end = (): Promise<Turns> => {
      if (this.#queues.get(queue) === ended) this.#queues.delete(queue)
      return before
    }
    const ended = filled.then(end, end)
    this.#queues.set(queue, ended)
    return filled
  }

  /**
   * Reads a window. The read is no snapshot, so the view must apply all concurrent changes afterwards.
   * @param reserve the number of entries to hold beyond the limit
   * @throws SKERRY_WATCH_TOO_LARGE
   */
  async read(glob: string, query: Query, reserve: number): Promise<Window> {
    const capacity = query.limit + reserve
    const selection = new Selection(query.compare, capacity, this.#maxCharacters)
    await this.#search.select(glob, query, selection)
    const entries = selection.entries()
    if (entries === undefined) throw skerryError('WATCH_TOO_LARGE', glob)
    const turns = new Turns(this.#env)
    const placed: Entry[] = []
    await turns.each(entries.reverse(), (entry) => placed.push(admitted(query, entry)!))
    const held = await Timeline.inTurns(placed, turns, query.compare)
    return new Window(query, held, { capacity, last: selection.last })
  }
}

/** A window that holds all entries of its query, and so never has to be read again. */
export function wholeWindow(query: Query, entries: readonly Entry[]): Window {
  const held = new Timeline(
    entries.flatMap((entry) => admitted(query, entry) ?? []),
    query.compare,
  )
  return new Window(query, held, { capacity: Infinity, last: undefined })
}
