import { median } from './figures.ts'

const AT_ONCE = 64
const ROUNDS = 5
const ROUND_MS = 400
const PATHS = 50_000
/** A prime, so that the first writes jump through all paths. */
const STRIDE = 7919
const VALUE = JSON.stringify({ name: 'x'.repeat(188) })

/** Takes one write; the promise resolves once it is durable. */
export type WriteOne = (key: string, value: string) => Promise<unknown>

/** Measures durable overwrites a second of each writer, 64 at once: medians of rounds that take turns. */
export async function writeRates(
  writers: Readonly<Record<string, WriteOne>>,
): Promise<Map<string, number>> {
  const rates = new Map(Object.keys(writers).map((name) => [name, [] as number[]]))
  for (const write of Object.values(writers)) await fill(write)
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, of] of rates) of.push(await rate(writers[name]!, ROUND_MS))
  }
  return new Map([...rates].map(([name, of]) => [name, median(of)]))
}

/**
 * Writes each path once. That warms up the compiler, and leaves a slower writer no more paths to create than a faster
 * one.
 */
async function fill(write: WriteOne): Promise<void> {
  let next = 0
  const writer = async (): Promise<void> => {
    while (next < PATHS) await write(`users/${(next++ * STRIDE) % PATHS}`, VALUE)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, writer))
}

export async function rate(write: WriteOne, ms: number): Promise<number> {
  const start = performance.now()
  let count = 0
  const writer = async (): Promise<void> => {
    while (performance.now() - start < ms) {
      await write(`users/${Math.floor(Math.random() * PATHS)}`, VALUE)
      count++
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, writer))
  return (count / (performance.now() - start)) * 1000
}
