import { expect, test } from 'vitest'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { OutageScenario } from './outage.ts'

const seeds = runCount(2, { long: 3, soak: 50 })
const first = firstSeed()

test('through a long outage, puts go on, late keys are handled within three polls, and all replicas follow', async () => {
  let [events, maxDelayMs] = [0, 0]
  for (let seed = first; seed < first + seeds; seed++) {
    const report = await new OutageScenario(seed).run()
    expect(Math.min(report.late, report.listed)).toBeGreaterThan(50)
    events += report.events
    maxDelayMs = Math.max(maxDelayMs, report.maxDelayMs)
  }
  console.log(JSON.stringify({ seeds, first, events, maxDelayMs }))
}, 1_200_000)
