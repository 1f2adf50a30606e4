import type { AsyncScope, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'

const MISTAKES = {
  read: "the function of an action or a transaction must read by its argument 'read', since the commit checks only those reads",
  write:
    'the function of an action or a transaction must return its writes, and not make them, since it may run several times',
}

interface Owner {
  readonly hasEnded: boolean
  /** Makes the run fail with this error, and throws it. */
  fail(error: unknown): never
}

/** Tells the code of a running function from all other code of the process. */
export class FunctionScope {
  readonly #scope: AsyncScope<Owner> | undefined
  readonly #running = new Set<Owner>()

  constructor(env: Env) {
    this.#scope = env.newAsyncScope?.()
  }

  /** Runs a function, and all that it starts, as the code of `owner` until {@link FunctionScope.leave}. */
  enter<T>(owner: Owner, work: () => T): T {
    this.#running.add(owner)
    return this.#scope ? this.#scope.run(owner, work) : work()
  }

  leave(owner: Owner): void {
    this.#running.delete(owner)
  }

  /** Runs the node's own work for a running function, with the filters that it invokes. */
  outside<T>(work: () => T): T {
    return this.#scope ? this.#scope.run(undefined, work) : work()
  }

  /** @throws SKERRY_CALL_MISTAKEN inside a running function, which then fails even if it catches that */
  assertOutside(access: keyof typeof MISTAKES): void {
    const owner = this.#running.size > 0 ? this.#scope?.getStore() : undefined
    if (owner?.hasEnded === false) owner.fail(skerryError('CALL_MISTAKEN', MISTAKES[access]))
  }
}
