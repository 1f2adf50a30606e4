import { writeErr } from '../output.ts'

/** Warns that `--by` has the name of a user whose writes are recorded under another id. */
export function warnOfUserId(by: string, userId: string): void {
  writeErr(
    `--by takes an id, and the user named '${by}' has the id '${userId}'. Give that id for their writes.\n`,
  )
}
