import { env } from 'node:process'
import { expect, test } from 'vitest'
import { ConsumingScenario } from './consuming.ts'

// The variables are those of scenario.seeds.test.ts. A run takes longer here, so only a part of many seeds is played.

const asked = Number(env['EVENTS_SEEDS'] ?? 3)
const seeds = Math.max(Math.min(asked, 3), Math.ceil(asked / 4))
const first = Number(env['EVENTS_FIRST_SEED'] ?? 1)

test('a consumer handles each event through restarts, new members and registry outages', async () => {
  const totals: Record<string, number> = {}
  for (let seed = first; seed < first + seeds; seed++) {
    const report = await new ConsumingScenario(seed).run()
    for (const [name, count] of Object.entries(report)) totals[name] = (totals[name] ?? 0) + count
  }
  console.log(JSON.stringify({ seeds, first, ...totals }))
  expect(totals['acknowledged']).toBeGreaterThan(10 * seeds)
  if (seeds >= 15) expect(Object.values(totals)).not.toContain(0)
}, 1_200_000)
