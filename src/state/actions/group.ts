import { isGlob, matches } from '../../core/path.ts'
import type { Staged, Write } from '../../store/entry-store.ts'

/** The error of a call that has run ahead of an earlier one, and must run again after it. */
export class Overtaken extends Error {}

/**
 * One of a series of calls from an outbox that share commits. A call begins once the one before has reached the commit
 * queue, and is a transaction of its own. It is stored only behind the first attempt of that one, so the order holds.
 */
export class GroupMember {
  /** Resolves once the next call may begin. */
  readonly isSubmitted: Promise<void>
  readonly #previous: GroupMember | undefined
  readonly #isStored: Promise<boolean>
  #state: 'running' | 'submitted' | 'stored' | 'failed' = 'running'
  /** The paths that the call writes, beginning with its own. */
  #paths: readonly string[] = []
  /** True if the call went into the commit queue before the previous one was stored. */
  #isAhead = false
  #notifySubmitted!: () => void
  #notifyStored!: (isStored: boolean) => void

  constructor(previous: GroupMember | undefined) {
    this.#previous = previous
    this.isSubmitted = new Promise((resolve) => (this.#notifySubmitted = resolve))
    this.#isStored = new Promise((resolve) => (this.#notifyStored = resolve))
  }

  get hasFailed(): boolean {
    return this.#state === 'failed'
  }

  /** Waits for the commit of the earlier calls if one of them writes what is about to be read. */
  readonly beforeRead = (pattern: string): Promise<unknown> | undefined => {
    const isRead = isGlob(pattern)
      ? (path: string) => matches(pattern, path)
      : (path: string) => path === pattern
    for (let each = this.#previous; each && each.#state === 'submitted'; each = each.#previous)
      if (each.#paths.some(isRead)) return each.#isStored
    return undefined
  }

  /**
   * Runs within the call's commit.
   * @throws Overtaken
   */
  assertInOrder({ changes }: Staged): void {
    const previous = this.#previous
    if (previous === undefined || previous.#state === 'stored') return
    const isStaged =
      previous.#state === 'submitted' &&
      changes.findLast(({ entry }) => entry.path === previous.#paths[0]) !== undefined
    if (!isStaged) throw new Overtaken()
  }

  /**
   * Follows the commit of the call. Only its first attempt counts for the later calls, which have not seen any other.
   * @param commit calls `pass` once the writes are in the commit queue
   */
  async submit<T>(writes: readonly Write[], commit: (pass: () => void) => Promise<T>): Promise<T> {
    if (this.#state !== 'running') return commit(() => undefined)
    this.#state = 'submitted'
    this.#isAhead = this.#previous !== undefined && this.#previous.#state !== 'stored'
    // The pushes of a call have a key, and so a path.
    this.#paths = writes.map(({ path }) => path as string)
    try {
      const done = await commit(this.#notifySubmitted)
      this.#settle('stored')
      return done
    } finally {
      this.end()
    }
  }

  /** Marks the call as failed, unless it is stored. */
  end(): void {
    if (this.#state !== 'stored') this.#settle('failed')
  }

  /**
   * An error of the call, such as a refusal, stands only if the calls before it were stored as it had assumed. That of
   * a shared commit never does, since a unique value that an earlier call gives up is free only after the commit.
   */
  async confirmError(error: unknown): Promise<never> {
    this.end()
    const isInOrder = this.#previous === undefined || (await this.#previous.#isStored)
    throw isInOrder && !this.#isAhead ? error : new Overtaken()
  }

  #settle(state: 'stored' | 'failed'): void {
    this.#state = state
    this.#notifySubmitted()
    this.#notifyStored(state === 'stored')
  }
}
