import type { Hello } from './connection.ts'
import { ticks } from './platform.ts'

/**
 * Returns a hello whose `time` keeps following the node's clock, corrected for latency by one ping.
 * @param ping resolves to the node's time, or to `null` from nodes of release 0.1.0
 */
export async function withLiveClock(hello: Hello, ping: () => Promise<string>): Promise<Hello> {
  const asked = ticks()
  // This estimate lags by the hello's latency.
  let origin = hello.time - asked
  try {
    const answer = await ping()
    const way = (ticks() - asked) / 2n
    origin = answer === 'null' ? origin + way : BigInt(answer) - way - asked
  } catch {
    // The connection is lost; the next one measures again.
  }
  return {
    ...hello,
    get time() {
      return origin + ticks()
    },
  }
}
