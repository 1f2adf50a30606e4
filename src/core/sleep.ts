import type { Env } from './env.ts'

/** Resolves after a delay, or as soon as `signal` is aborted. Never rejects. */
export function sleep(
  env: Pick<Env, 'setTimer'>,
  delayMs: number,
  signal?: AbortSignal,
): Promise<void> {
  if (signal?.aborted) return Promise.resolve()
  return new Promise((resolve) => {
    const end = (): void => {
      cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const cancel = env.setTimer(delayMs, end)
    signal?.addEventListener('abort', end)
  })
}
