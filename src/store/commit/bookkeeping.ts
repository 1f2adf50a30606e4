import type { EngineOp } from '../engine.ts'

/** The metadata writes of a group commit, and the callbacks to run after the commit. */
export class Bookkeeping {
  readonly #ops: EngineOp[] = []
  readonly #afterwards: (() => void)[] = []
  #epoch: string
  /** Savepoint for rolling back the current request. */
  readonly #before = { ops: 0, afterwards: 0, epoch: '' }

  constructor(epoch: string) {
    this.#epoch = epoch
  }

  /** The store's epoch after this commit. */
  get epoch(): string {
    return this.#epoch
  }

  /** Sets the new epoch that starts with this commit. */
  renew(epoch: string): void {
    this.#epoch = epoch
  }

  /** Adds a metadata write to the commit. */
  keep(op: EngineOp): void {
    this.#ops.push(op)
  }

  /** The metadata keys with the given prefix that this commit sets. */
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

  /** Sets a savepoint for {@link Bookkeeping.undo}. */
  protected begin(): void {
    this.#before.ops = this.#ops.length
    this.#before.afterwards = this.#afterwards.length
    this.#before.epoch = this.#epoch
  }

  /** Rolls back the current request's changes. */
  protected undo(): void {
    this.#ops.length = this.#before.ops
    this.#afterwards.length = this.#before.afterwards
    this.#epoch = this.#before.epoch
  }
}
