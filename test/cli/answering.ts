import { Readable } from 'node:stream'
import { vi } from 'vitest'
import type { Ending } from './command.ts'
import { run } from './in-process.ts'

/** Runs a command in this process as on a terminal, where somebody types this answer. */
export async function runAnswering(answer: string, args: readonly string[]): Promise<Ending> {
  const stdin = Object.assign(Readable.from([`${answer}\n`]), { isTTY: true })
  const spy = vi.spyOn(process, 'stdin', 'get').mockImplementation(() => {
    // `run` has replaced stderr by now.
    process.stderr.isTTY = true
    return stdin as never
  })
  return run(args).finally(() => spy.mockRestore())
}
