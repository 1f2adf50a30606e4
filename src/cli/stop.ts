import { constants } from 'node:os'

const SIGNALS = ['SIGTERM', 'SIGINT'] as const

/** Resolves with the reason to stop: SIGTERM, SIGINT, or a closed IPC channel. A second signal ends the process. */
export function stopRequest(): Promise<string> {
  return new Promise((resolve) => {
    let asked = false
    const signalled = (signal: (typeof SIGNALS)[number]): void => {
      if (asked) process.exit(128 + constants.signals[signal])
      asked = true
      resolve(signal)
    }
    for (const signal of SIGNALS) process.on(signal, signalled)
    if (!process.connected) return
    process.once('disconnect', () => resolve('parent gone'))
    // The listener alone must not keep the process alive.
    process.channel?.unref()
  })
}
