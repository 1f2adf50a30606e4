import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { bundledProgram } from '../programs.ts'
import type { RedisServer } from '../redis-server.ts'
import { directory } from '../server/directory.ts'
import type { CappedNode } from './node.ts'

/** The longest times that a small read and a small write took, by the clock of their caller. */
export interface Waits {
  readonly readMs: number
  readonly writeMs: number
  /** The longer of both without the time for which the machine kept the node or its Redis from running. */
  readonly quietMs: number
  /** The longest time that the disk took to sync one page of an unrelated file. */
  readonly syncMs: number
}

/**
 * Starts another caller of the node, in a process of its own.
 * @returns a function that resolves to the caller's longest waits since the last call, and rejects if a request failed
 */
export async function startBystander(
  node: CappedNode,
  redis?: RedisServer,
): Promise<() => Promise<Waits>> {
  const pids = [node.pid, redis?.pid].flatMap((pid) => pid?.toString() ?? [])
  const child = fork(await bundledProgram('test/budget/processes/bystander.ts'), [
    node.url,
    join(await directory(), 'probe'),
    ...pids,
  ])
  onTestFinished(() => void child.kill('SIGKILL'))
  const ended = once(child, 'exit').then(() => undefined)
  const answer = async (): Promise<Waits> => {
    const said = await Promise.race([once(child, 'message'), ended])
    if (said === undefined) throw new Error('a request of the bystander failed')
    return said[0] as Waits
  }
  await answer()
  return () => {
    child.send('report', () => undefined)
    return answer()
  }
}
