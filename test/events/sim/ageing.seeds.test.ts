import { env } from 'node:process'
import { expect, test } from 'vitest'
import { AgeingScenario } from './ageing.ts'

/** The number of simulation runs: a quarter of the environment variable `EVENTS_SEEDS`, or 4 by default. */
const seeds = Math.ceil(Number(env['EVENTS_SEEDS'] ?? 16) / 4)
const first = Number(env['EVENTS_FIRST_SEED'] ?? 1)

test('old events go on all nodes alike, after their export, and never come back', async () => {
  const totals = { puts: 0, dropped: 0, faults: 0 }
  for (let seed = first; seed < first + seeds; seed++) {
    const report = await new AgeingScenario(seed).run()
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += report[name]
  }
  console.log(JSON.stringify({ seeds, first, ...totals }))
  expect(totals.dropped).toBeGreaterThan(5 * seeds)
}, 1_200_000)
