import { type Answer, cutOff, MAX_LINE } from '../answer.ts'
import { printData } from '../output.ts'
import type { Remote } from '../remote.ts'
import { stopRequest } from '../stop.ts'
import { skerryError } from '../../core/errors.ts'

/**
 * Streams an endless NDJSON response until the signal aborts.
 * @throws SKERRY_NODE_UNREACHABLE if it ends earlier
 */
export async function* liveLines(
  remote: Remote,
  target: string,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const answer = await remote.ask('GET', target, { unhurried: true, signal })
  yield* linesOf(answer, remote.url)
  if (!signal.aborted) throw cutOff(remote.url, 'the node or a proxy ended it')
}

/**
 * Prints lines until they end, a stop signal comes, or stdout closes.
 * @param open starts the stream of lines; its signal is aborted to stop it
 */
export async function follow(open: (signal: AbortSignal) => AsyncIterable<string>): Promise<void> {
  const abort = new AbortController()
  const end = (): void => abort.abort()
  void stopRequest().then(end)
  process.stdout.on('error', end)
  try {
    for await (const line of open(abort.signal)) {
      if (abort.signal.aborted) return
      await printData(line)
    }
  } catch (error) {
    // Errors caused by the abort itself are expected.
    if (!abort.signal.aborted) throw error
  }
}

/** Yields the non-empty lines of a response as they arrive. */
export async function* linesOf(answer: Answer, url: string): AsyncGenerator<string> {
  const decoder = new TextDecoder()
  let rest = ''
  for await (const piece of answer.pieces()) {
    const lines = decoder.decode(piece, { stream: true }).split('\n')
    lines[0] = rest + lines[0]!
    rest = lines.pop()!
    yield* lines.filter((line) => line.trim() !== '')
    if (rest.length > MAX_LINE) throw skerryError('FILE_FAILED', url, 'a line of it has no end')
  }
  if (rest.trim() !== '') yield rest
}
