import { once } from 'node:events'
import { stopRequest } from './stop.ts'

/** Prints a line on stdout, with backpressure. */
export async function print(line: string): Promise<void> {
  if (!process.stdout.write(`${line}\n`)) await once(process.stdout, 'drain')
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
      await print(line)
    }
  } catch (error) {
    // Errors caused by the abort itself are expected.
    if (!abort.signal.aborted) throw error
  }
}

/** `1, 'entry', 'entries'` → `1 entry`. */
export function count(n: number, one: string, many = `${one}s`): string {
  return `${n} ${n === 1 ? one : many}`
}
