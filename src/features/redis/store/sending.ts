import type { Env } from '../../../core/env.ts'
import type { Turns } from '../../../core/turns.ts'
import { REMOVE_STRAYS } from './commit-script.ts'
import {
  type Commit,
  commitArguments,
  type LongRecord,
  type Outcome,
  readOutcome,
} from './commit.ts'
import type { Argument, Keyspace } from './keyspace.ts'
import { prioritized } from './priority.ts'
import { SCRIPT_KEYS, scripts } from './scripts.ts'

/** The size of a heavy commit, in characters, from which its long records bypass the script. */
const LONG_COMMIT = 2 * 1024 * 1024

/** The sequence numbers that such a commit leaves to others while it is in transfer, for each of its tries. */
const ROOMS = [64, 4096]

export interface Sender {
  readonly keyspace: Keyspace
  readonly host: { readonly env: Env; seq(): number }
  readonly turns: Turns
}

/**
 * Sends a commit, and resolves to Redis's verdict.
 *
 * Lua copies and hashes each string several times, which blocks Redis for long with records of megabytes. So those are
 * written by plain commands. A record begins with its sequence number, so this server must then choose the numbers.
 */
export async function sendCommit(
  commit: Commit,
  isHeavy: boolean,
  sender: Sender,
): Promise<Outcome> {
  const { keyspace, host, turns } = sender
  const verdict = async (send: () => Promise<Buffer[]>): Promise<Buffer[]> => {
    if (!isHeavy) return send()
    // Let waiting light requests reach Redis first.
    await host.env.nextSlice?.(false)
    // Pause background work during a heavy commit. Small requests would otherwise wait for both.
    return prioritized(host.env, send(), true)
  }
  const long: LongRecord[] = []
  const isLong = isHeavy && commit.group.characters >= LONG_COMMIT
  let given = await turns.run(commitArguments(commit, isLong ? long : undefined))
  if (long.length > 0) {
    for (const room of ROOMS) {
      const reply = await verdict(() => commitAfter(host.seq() + room, given, long, keyspace))
      if (String(reply[0]) !== 'overtaken') return readOutcome(reply)
    }
    // Let the script number all records, since it can't be overtaken.
    given = await turns.run(commitArguments(commit))
  }
  return readOutcome(await verdict(() => keyspace.binaryScript('skerryCommit', [...given, ''])))
}

/**
 * Commits changes that are numbered after `base`, in one transaction. `HSETNX` writes each long record, so it takes
 * effect only where the script has vacated the field, or where the path is new.
 */
async function commitAfter(
  base: number,
  given: readonly Argument[],
  long: readonly LongRecord[],
  keyspace: Keyspace,
): Promise<Buffer[]> {
  const [reply] = await keyspace.transaction((multi, keys) => {
    const [entries, feed] = [
      keys[SCRIPT_KEYS.indexOf('entries')]!,
      keys[SCRIPT_KEYS.indexOf('feed')]!,
    ]
    // Send the script's text. After `NOSCRIPT`, ioredis would repeat the script outside the transaction.
    multi.callBuffer('eval', [scripts.get('skerryCommit')!, keys.length, ...keys, ...given, base])
    for (const { path, place, record } of long) {
      multi.hsetnx(entries, path, Buffer.concat([Buffer.from(`${base + place} `), record]))
    }
    multi.call('eval', [REMOVE_STRAYS, 2, entries, feed, ...long.map(({ path }) => path)])
  })
  return reply as Buffer[]
}
