import { expect } from 'vitest'
import { type Caller, EmbeddedCaller, mapWrites } from './callers.ts'
import { type Call, type Command, isRead, type Read, type Write } from './model.ts'
import type { Node } from './node.ts'
import { type Entry, Wire } from './wire.ts'

/** Any step that is no command, such as a fault. A failure prints its other fields. */
export interface Action {
  readonly op: string
  play(run: Run, caller: Caller): Promise<void> | void
}

export interface Step {
  /** The number of the caller, modulo the number of callers. */
  readonly caller: number
  readonly isAwaited: boolean
  readonly does: Command | Action
}

export interface Program {
  readonly rounds: readonly (readonly Step[])[]
  readonly callers: readonly string[]
  readonly isIndexed: boolean
}

const EVERYTHING: Read = { op: 'list', path: '*/*' }

/** One run of a program: makes its calls, and records what each caller saw. */
export class Run {
  readonly nodes: readonly Node[]
  readonly wire: Wire
  readonly callers: Caller[] = []
  readonly calls: Call[] = []
  /** The callers that a fault has hit in this round. Only they may go without an answer. */
  readonly disturbed = new Set<Caller>()
  readonly #watches: { caller: Caller; read: Read; shown?: unknown }[] = []
  /** Writes that wait in an outbox. They end with the round. */
  readonly #pending: Call[] = []
  /** The entries that the round began with. */
  #entries: readonly Entry[] = []
  #time = 0
  #lastId = 0

  constructor(nodes: readonly Node[], isIndexed: boolean) {
    this.nodes = nodes
    this.wire = new Wire(isIndexed)
  }

  /** Lets all callers take their steps at the same time, each in its order. */
  async play(steps: readonly Step[]): Promise<void> {
    const errors: unknown[] = []
    await Promise.all(
      this.callers.map(async (caller, number) => {
        const begun: Promise<unknown>[] = []
        for (const step of steps.filter((each) => each.caller % this.callers.length === number)) {
          if (caller.node.restarting) await caller.node.restarting
          begun.push(this.take(caller, step.does).catch((error: unknown) => errors.push(error)))
          if (step.isAwaited) await begun.at(-1)
        }
        await Promise.all(begun)
      }),
    )
    if (errors.length > 0) throw errors[0]
  }

  /** Waits until all callers are connected and have delivered their writes. */
  async settle(): Promise<void> {
    await Promise.all(this.callers.map(async (caller) => caller.settle?.()))
    for (const call of this.#pending.splice(0)) call.ended = ++this.#time
    this.disturbed.clear()
  }

  /** Reads all entries of each node, and waits until each watch shows what its node has. */
  async observe(): Promise<void> {
    for (const [number, node] of this.nodes.entries()) {
      this.#entries = (await this.call(
        new EmbeddedCaller(`node${number}`, node),
        EVERYTHING,
      )) as Entry[]
    }
    for (const watch of this.#watches) {
      const { caller, read } = watch
      const compare = async (): Promise<boolean> => {
        const result = await new EmbeddedCaller('', caller.node).perform(this.wire.request(read))
        expect(watch.shown, `the watch of ${caller.name}`).toEqual(this.wire.answer(read, result))
        return true
      }
      await expect.poll(compare, { interval: 10 }).toBe(true)
    }
  }

  /** Makes a call as it is given, and records it. Resolves to what the product returned. */
  async call(caller: Caller, command: Command): Promise<unknown> {
    const line = caller.isOrdered && !isRead(command) ? caller.name : undefined
    const call: Call = {
      caller: caller.name,
      line,
      command,
      began: ++this.#time,
      ended: Infinity,
      answer: 'unknown',
    }
    this.calls.push(call)
    try {
      const result = await caller.perform(this.wire.request(command))
      call.answer = isRead(command) ? this.wire.answer(command, result) : 'done'
      if (outcomeIn(result) === 'pending') this.#pending.push(call)
      return result
    } catch (error) {
      const { code, status } = error as { code: string; status: number }
      if (status < 500) call.answer = code
      else if (status !== 503 || !this.disturbed.has(caller)) throw error
      return undefined
    } finally {
      call.ended = ++this.#time
    }
  }

  /** Records each value of a watch as a read. It may be old, but not older than the value before. */
  watch(caller: Caller, read: Read): void {
    if (!caller.watch) return
    const watch = { caller, read, shown: undefined as unknown }
    const line = `${caller.name}, watch ${this.#watches.push(watch)}`
    const record = (answer: Call['answer']): void => {
      watch.shown = answer
      this.calls.push({
        caller: caller.name,
        line,
        command: read,
        began: 0,
        ended: ++this.#time,
        answer,
      })
    }
    caller.watch(
      this.wire.request(read) as Read,
      (value) => record(this.wire.answer(read, value)),
      (error) => record(this.disturbed.has(caller) ? 'unknown' : String(error)),
    )
  }

  /** Takes a step of a program. */
  async take(caller: Caller, does: Step['does']): Promise<void> {
    if ('play' in does) return does.play(this, caller)
    const given = mapWrites(does, (write) => this.#withVersion(this.#withId(write)))
    const command = caller.adapt ? caller.adapt(given) : given
    if (command) await this.call(caller, command)
  }

  /** Makes the data of a write unlike all other, and turns the length in `text` into a recipe. */
  #withId(write: Write): Write {
    if (!write.data || write.op === 'add') return write
    const id = ++this.#lastId
    const { text } = write.data
    const recipe = typeof text === 'number' ? { text: `${text} of #${id}` } : {}
    return { ...write, data: { id, ...structuredClone(write.data), ...recipe } }
  }

  #withVersion(write: Write): Write {
    if (write.ifMatch !== 'seen') return write
    const entry = this.#entries.find(({ path }) => path === this.wire.prefix + write.path)
    return { ...write, ifMatch: entry?.version ?? '*', seen: entry && this.wire.row(entry)[1] }
  }
}

/** Finds the outcome in a client's result of a write, a delete or a batch. */
function outcomeIn(result: unknown): unknown {
  const [first] = [result].flat() as ({ outcome?: string } | null)[]
  return first?.outcome ?? first
}
