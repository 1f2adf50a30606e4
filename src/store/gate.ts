import { Deferred } from '../core/deferred.ts'
import type { CancelTimer, Env } from '../core/env.ts'

/** The longest wait for the bucket. A client waits longer than this for the answer to a ping. */
export const PATIENCE_MS = 5000

/** What output waits for: decisions, which include the changes of tasks, or all commits. */
export type GateMode = 'actions' | 'all'

/**
 * Holds back a node's output until its continuous backup has the earlier commits that matter. It numbers the commits of
 * this process from 1, without the routine ones. The sender of the backup says up to which number they are covered.
 */
export class Gate {
  readonly mode: GateMode
  lastCommit = 0
  /** The files that output waits for, each with the number of its commit, in that order. The sender removes them. */
  readonly files = new Map<string, number>()
  /** True from a wait that has ended without the bucket, until that has all that was told meanwhile. */
  hasOutage = false
  /** True once nothing waits any more in this process. */
  hasEnded = false
  readonly #env: Env
  /** The waits, by the commit that each needs. */
  readonly #waits = new Map<number, Deferred<void>>()
  #lastDecision = 0
  #covered = Infinity
  /** The last commit that may have been told during the outage. Infinity while the gate is still open for it. */
  #toldUpTo = 0
  #cancelPatience: CancelTimer | undefined
  #listener: (() => void) | undefined

  constructor(env: Env, mode: GateMode) {
    this.#env = env
    this.mode = mode
  }

  /** Resolves once output may show what has been committed so far. Returns undefined if it may at once. */
  wait(mode = this.mode): Promise<void> | undefined {
    const needed = mode === 'all' ? this.lastCommit : this.#lastDecision
    if (needed <= this.#covered || this.hasEnded || this.#toldUpTo === Infinity) return undefined
    const known = this.#waits.get(needed)
    if (known) return known.promise
    const wait = new Deferred<void>()
    this.#waits.set(needed, wait)
    this.#startPatience()
    this.#listener?.()
    return wait.promise
  }

  /** Numbers a commit, or another change that the next segment will have. */
  noteCommit(): void {
    this.lastCommit++
  }

  /** Counts the last commit as a decision. */
  noteDecision(): void {
    this.#lastDecision = this.lastCommit
  }

  /** Makes a file a part of the last commit. */
  noteFile(file: string): void {
    if (!this.files.has(file)) this.files.set(file, this.lastCommit)
  }

  /** Sets the function that is called when somebody begins to wait, and when an outage begins. */
  watch(listener: (() => void) | undefined): void {
    this.#listener = listener
  }

  /** Makes output wait from now on. Before this call, nothing does. */
  begin(): void {
    this.#covered = 0
  }

  /** Says that the bucket won't cover the commits from now on, until the next {@link cover}. */
  suspend(): void {
    this.#covered = Math.min(this.#covered, this.lastCommit)
  }

  /**
   * Lets the output pass that needs no later commit than `covered`.
   * @param isIdle true if the sender has nothing under way that output would wait for
   */
  cover(covered: number, isIdle: boolean): void {
    this.#covered = covered
    if (isIdle && this.#toldUpTo === Infinity) this.#toldUpTo = this.lastCommit
    if (this.#toldUpTo < Infinity && covered >= this.#toldUpTo) this.hasOutage = false
    this.#release(covered)
  }

  /** True if a wait, or the end of an outage, needs a later commit than this one. */
  needsMoreThan(commit: number): boolean {
    if (this.hasOutage && this.#toldUpTo > commit && this.#toldUpTo < Infinity) return true
    return this.#waits.keys().some((needed) => needed > commit)
  }

  /** Begins an outage: all output passes until the sender is idle again. */
  giveUp(): void {
    if (this.hasEnded) return
    this.hasOutage = true
    this.#toldUpTo = Infinity
    this.#release(Infinity)
    this.#listener?.()
  }

  /** Lets all output pass, now and later. */
  end(): void {
    this.hasEnded = true
    this.hasOutage = false
    this.files.clear()
    this.#release(Infinity)
  }

  #release(covered: number): void {
    const before = this.#waits.size
    for (const [needed, wait] of this.#waits) {
      if (needed > covered) continue
      this.#waits.delete(needed)
      wait.resolve()
    }
    if (this.#waits.size === before) return
    this.#cancelPatience?.()
    this.#cancelPatience = undefined
    if (this.#waits.size > 0) this.#startPatience()
  }

  #startPatience(): void {
    this.#cancelPatience ??= this.#env.setTimer(PATIENCE_MS, () => this.giveUp())
  }
}
