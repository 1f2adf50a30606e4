import { Readable } from 'node:stream'
import { vi } from 'vitest'
import type { Ending } from './command.ts'
import { run } from './in-process.ts'

/**
 * Runs a command in this process as on a terminal, where somebody types this answer.
 * @param meanwhile runs while the question waits
 */
export async function runAnswering(
  answer: string,
  args: readonly string[],
  meanwhile?: () => Promise<unknown>,
  env: Record<string, string> = {},
): Promise<Ending> {
  async function* typed() {
    await meanwhile?.()
    yield `${answer}\n`
  }
  const stdin = Object.assign(Readable.from(typed()), { isTTY: true })
  const spy = vi.spyOn(process, 'stdin', 'get').mockImplementation(() => {
    // `run` has replaced stderr by now.
    process.stderr.isTTY = true
    return stdin as never
  })
  return run(args, env).finally(() => spy.mockRestore())
}
