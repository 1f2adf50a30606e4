import { expect, test } from 'vitest'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { PostingScenario } from './posting.ts'

const seeds = runCount(1, { long: 5, soak: 200 })
const first = firstSeed()

test('a consumer with a URL delivers or lists each event, through resets, replays and faults', async () => {
  const totals: Record<string, number> = {}
  for (let seed = first; seed < first + seeds; seed++) {
    const report = await new PostingScenario(seed).run()
    for (const [name, count] of Object.entries(report)) totals[name] = (totals[name] ?? 0) + count
  }
  console.log(JSON.stringify({ seeds, first, ...totals }))
  expect(totals['acknowledged']).toBeGreaterThan(10 * seeds)
  if (seeds >= 15) expect(Object.values(totals)).not.toContain(0)
}, 1_200_000)
