/**
 * The leader's host name in the simulated migration. It first belongs to a legacy Go server, and later to a Skerry
 * node.
 */
export const LEADER = 'leader'

export const PORT = 8800
export const USERS = 'users/*'
export const NODES = 'things/*'

/** A simulated server, Go or Skerry, as its clients use it. */
export interface Machine {
  readonly host: string
  /** Writes JSON text, or deletes with null, and records the write for the checker. */
  write(path: string, data: string | null): Promise<void>
  data(path: string): string | undefined
  kill(): void
}
