import type { KeeperReply } from './messages.ts'

export interface Electorate {
  readonly voters: number
  readonly needed: number
}

/** Counts the votes of one Raft election, including the candidate's own. */
export class Ballot {
  /**
   * Resolves to undefined if the election is lost. If it is won, resolves to the milliseconds since any voter last
   * heard from a leader.
   */
  readonly result: Promise<number | undefined>
  readonly #electorate: Electorate
  #resolve: (silentMs: number | undefined) => void = () => {}
  #silentMs: number
  #granted = 1
  #refused = 0

  /** Starts counting an election's votes. `silentMs` is the time since the candidate last heard from a leader. */
  constructor(electorate: Electorate, silentMs: number) {
    this.#electorate = electorate
    this.#silentMs = silentMs
    this.result = new Promise((resolve) => (this.#resolve = resolve))
    this.#decide()
  }

  /** Counts a vote. An undefined reply means that the voter did not answer. */
  count(reply: KeeperReply | undefined): void {
    if (reply?.isGranted) {
      this.#granted++
      this.#silentMs = Math.min(this.#silentMs, reply.silentMs)
    } else this.#refused++
    this.#decide()
  }

  #decide(): void {
    const { voters, needed } = this.#electorate
    if (this.#granted >= needed) this.#resolve(this.#silentMs)
    else if (this.#refused > voters - needed) this.#resolve(undefined)
  }
}
