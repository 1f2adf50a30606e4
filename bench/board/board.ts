import { elapsed } from '../lib/load.ts'

const POLL_MS = 25
const MAX_WAIT_MS = 300_000

export interface Task {
  readonly id: string
  readonly title: string
  readonly status: string
  readonly votes: number
  /** Empty until somebody claims the task. */
  readonly owner: string
}

/** A client that has all tasks, and follows their changes. */
export interface Member {
  /** Resolves once the server has checked that the task is free, and has stored the claim. */
  claim(id: string): Promise<unknown>
  countClaimed(): number
  close(): Promise<unknown>
}

/** The servers of a task board. */
export interface Board {
  readonly pids: readonly number[]
  /** Resolves once the new client has all tasks. */
  join(owner: string): Promise<Member>
  stop(): Promise<void>
}

export async function waitFor(what: string, holds: () => boolean): Promise<void> {
  const deadline = performance.now() + MAX_WAIT_MS
  while (!holds()) {
    if (performance.now() > deadline) throw new Error(`${what} does not end`)
    await elapsed(POLL_MS)
  }
}
