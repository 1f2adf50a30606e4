import type { EngineOp } from '../engine.ts'

/** A group's records other than entries, and the actions that follow its commit. */
export class Bookkeeping {
  readonly #ops: EngineOp[] = []
  readonly #afterwards: (() => void)[] = []
  #epoch: string
  /** The state when the request under way began. */
  readonly #before = { ops: 0, afterwards: 0, epoch: '' }

  constructor(epoch: string) {
    this.#epoch = epoch
  }

  /** The store's epoch, once the group is durable. */
  get epoch(): string {
    return this.#epoch
  }

  /** Begins a new history. */
  renew(epoch: string): void {
    this.#epoch = epoch
  }

  /** Adds a step of bookkeeping to the atomic write. */
  keep(op: EngineOp): void {
    this.#ops.push(op)
  }

  /** The keys of bookkeeping that begin with `prefix` and are to be put. */
  kept(prefix: string): string[] {
    return this.#ops
      .filter(({ key, value }) => value !== undefined && key.startsWith(prefix))
      .map(({ key }) => key)
  }

  /** Runs `action` after the commit, before any listener. */
  afterwards(action: () => void): void {
    this.#afterwards.push(action)
  }

  finish(): void {
    for (const action of this.#afterwards) action()
  }

  protected get bookkeeping(): readonly EngineOp[] {
    return this.#ops
  }

  /** Begins a request, which {@link Bookkeeping.undo} can take back. */
  protected begin(): void {
    this.#before.ops = this.#ops.length
    this.#before.afterwards = this.#afterwards.length
    this.#before.epoch = this.#epoch
  }

  /** Takes back all that the request under way has left here. */
  protected undo(): void {
    this.#ops.length = this.#before.ops
    this.#afterwards.length = this.#before.afterwards
    this.#epoch = this.#before.epoch
  }
}
