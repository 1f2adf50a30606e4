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
import type { Point } from './head.ts'
import { batchesOf, type Keyspace } from './keyspace.ts'
import { prioritized } from './priority.ts'
import { type Argument, scripts } from './scripts.ts'

/** The size of a heavy commit, in characters, from which its long records bypass the script. */
const LONG_COMMIT = 2 * 1024 * 1024

/** The sequence numbers that a long commit skips at each try. Other commits take them while it is in transfer. */
const ROOMS = [64, 4096]

/** The paths of a read set that one command compares. */
const CHECKED_AT_ONCE = 1000

export interface Sender {
  readonly keyspace: Keyspace
  readonly host: { readonly env: Env; seq(): number }
  readonly turns: Turns
}

/**
 * Encodes a commit, and resolves to the function that sends it.
 *
 * Lua copies and hashes each string several times, which blocks Redis for long with records of megabytes. So those are
 * written by plain commands. A record begins with its sequence number, so this server must then choose the numbers.
 */
export async function prepareSending(
  staged: Commit,
  isHeavy: boolean,
  sender: Sender,
): Promise<() => Promise<Outcome>> {
  const { keyspace, host, turns } = sender
  const commit = staged.isBulk ? { ...staged, checked: await checkedAt(staged, keyspace) } : staged
  const long: LongRecord[] = []
  const isLong = isHeavy && commit.group.characters >= LONG_COMMIT
  const given = await turns.run(commitArguments(commit, isLong ? long : undefined))
  const replyTo = async (send: () => Promise<Buffer[]>): Promise<Buffer[]> => {
    // Let waiting light requests reach Redis first.
    await host.env.nextSlice?.(false)
    // Pause background work during a heavy commit. Small requests would otherwise wait for both.
    return prioritized(host.env, send(), true)
  }
  const byScript = async (all: readonly Argument[]): Promise<Outcome> => {
    const send = () => keyspace.binaryScript('skerryCommit', [...all, ''])
    return readOutcome(await (isHeavy ? replyTo(send) : send()))
  }
  if (long.length === 0) return () => byScript(given)
  return async () => {
    for (const room of ROOMS) {
      const base = host.seq() + room
      // Copy the records before the next slice, since ioredis copies them twice more in its turn.
      const numbered = long.map(({ path, place, record }) => {
        return [path, Buffer.concat([Buffer.from(`${base + place} `), record])] as const
      })
      const reply = await replyTo(() => commitAfter(base, given, numbered, keyspace))
      if (String(reply[0]) !== 'overtaken') return readOutcome(reply)
    }
    // Fall back to the script. It assigns the sequence numbers itself, so other commits can't take them first.
    return byScript(await turns.run(commitArguments(commit)))
  }
}

/**
 * Compares the read set of a bulk commit in short commands, so that its script blocks Redis more briefly.
 * @returns the feed position before the first command, or undefined if a record has changed
 */
async function checkedAt({ readSet }: Commit, keyspace: Keyspace): Promise<Point | undefined> {
  const head = await keyspace.head()
  for (const paths of batchesOf(readSet.keys(), CHECKED_AT_ONCE)) {
    const seqs = await keyspace.seqsOf(paths)
    if (paths.some((path, at) => seqs[at] !== (readSet.get(path)?.seq ?? 0))) return undefined
  }
  return head
}

/**
 * Commits changes that are numbered after `base`, in one transaction. `HSETNX` writes each long record, so it takes
 * effect only where the script has vacated the field, or where the path is new.
 */
async function commitAfter(
  base: number,
  given: readonly Argument[],
  long: readonly (readonly [path: string, record: Buffer])[],
  keyspace: Keyspace,
): Promise<Buffer[]> {
  const keys = keyspace.scriptKeys
  const [entries, feed] = [`${keyspace.base}entries`, `${keyspace.base}feed`]
  const [reply] = await keyspace.transaction((multi) => {
    // Send the script's text. After `NOSCRIPT`, ioredis would repeat the script outside the transaction.
    multi.callBuffer('eval', [scripts.get('skerryCommit')!, keys.length, ...keys, ...given, base])
    for (const [path, record] of long) multi.hsetnx(entries, path, record)
    multi.call('eval', [REMOVE_STRAYS, 2, entries, feed, ...long.map(([path]) => path)])
  })
  return reply as Buffer[]
}
