import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { FairSemaphore } from '../../core/fair-semaphore.ts'

/** The size of a list is known only once it has been read, so few are read at a time. */
const MAX_LISTS = 4

/** A function may always hold this part of the budget, so that small ones go on beside large ones. */
const SMALL_PART = 1 / 256

/** The memory for what all running functions have read and returned. */
export class FunctionMemory {
  /** The characters that are held within the budget. */
  held = 0
  readonly maxCharacters: number
  readonly lists = new FairSemaphore({ total: MAX_LISTS, each: MAX_LISTS })
  /** Lets one transaction at a time go beyond the budget. */
  readonly turns = new FairSemaphore({ total: 1, each: 1 })

  constructor(maxCharacters: number) {
    this.maxCharacters = maxCharacters
  }
}

/** The part of that memory which one transaction holds, through all its attempts. */
export class MemoryShare {
  readonly #memory: FunctionMemory
  readonly #caller: string
  #held = 0
  /** Resolves to the release of the turn, if this transaction has it or waits for it. */
  #turn: Promise<() => void> | undefined

  constructor(memory: FunctionMemory, caller: string) {
    this.#memory = memory
    this.#caller = caller
  }

  /** Resolves to a function that ends the read of a list. */
  beginList(): Promise<() => void> {
    return this.#memory.lists.take(this.#caller, 1)
  }

  /** Returns false if there is no room. The function must then end, and start again in its turn. */
  hold(characters: number): boolean {
    if (this.#turn) return true
    const memory = this.#memory
    const { maxCharacters, turns } = memory
    const isSmall = this.#held + characters <= maxCharacters * SMALL_PART
    if (isSmall || memory.held + characters <= maxCharacters) {
      this.#held += characters
      memory.held += characters
      return true
    }
    if (turns.held > 0) return false
    this.#turn = turns.take(this.#caller, 1)
    this.clear()
    return true
  }

  /** Gives back what an attempt has held. */
  clear(): void {
    this.#memory.held -= this.#held
    this.#held = 0
  }

  /** @throws SKERRY_FUNCTIONS_BUSY if the turn has not come within `ms` */
  waitForTurn(env: Env, ms: number): Promise<void> {
    const turn = (this.#turn = this.#memory.turns.take(this.#caller, 1))
    return new Promise((resolve, reject) => {
      const cancel = env.setTimer(Math.max(0, ms), () => reject(skerryError('FUNCTIONS_BUSY')))
      void turn.then(cancel).then(resolve)
    })
  }

  end(): void {
    void this.#turn?.then((release) => release())
  }
}
