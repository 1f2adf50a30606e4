import { Session } from 'node:inspector/promises'

/** The tiers run the compiled modules, and `npx vitest` the sources. */
const PRODUCT = /\/(src|dist\/modules)\//

/**
 * Counts the calls of the product's functions during some work. Unlike a duration, that is the same on a busy machine.
 * It misses loops that call only built-in functions.
 */
export async function countCalls(work: () => unknown): Promise<number> {
  const session = new Session()
  session.connect()
  try {
    await session.post('Profiler.enable')
    await session.post('Profiler.startPreciseCoverage', { callCount: true })
    await work()
    const { result } = await session.post('Profiler.takePreciseCoverage')
    return result
      .filter(({ url }) => PRODUCT.test(url) && !url.includes('/node_modules/'))
      .flatMap(({ functions }) => functions)
      .reduce((sum, { ranges }) => sum + ranges[0]!.count, 0)
  } finally {
    session.disconnect()
  }
}
