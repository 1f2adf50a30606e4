import { randomUUID } from 'node:crypto'
import { linesOf } from '../../cluster/cli/lines.ts'
import type { Remote } from '../../../cli/remote.ts'
import { END_HEADER } from '../../../core/headers.ts'

/**
 * Streams an NDJSON response, without a timeout.
 * @throws SKERRY_NODE_UNREACHABLE if it is truncated, or the node's error
 */
export async function* answerLines(
  remote: Remote,
  method: string,
  target: string,
  signal?: AbortSignal,
): AsyncGenerator<string> {
  const headers = { [END_HEADER]: randomUUID() }
  const asked = { unhurried: true, headers, ...(signal !== undefined && { signal }) }
  const answer = await remote.ask(method, target, asked)
  if (method === 'GET' && !answer.hasEndMarker) {
    const advice = 'upgrade it, or compare with another export'
    process.stderr.write(`the node is older than 0.2.0 and can't say that this is all: ${advice}\n`)
  }
  yield* linesOf(answer, remote.url)
}
