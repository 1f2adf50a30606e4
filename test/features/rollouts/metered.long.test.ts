import { expect, test } from 'vitest'
import type { ThinLine } from '../../sim/thin-line.ts'
import type { Rollouts } from '../../../src/features/rollouts/rollouts.ts'
import { lineWithSetting } from './metered-line.ts'

// All times are simulated.

/** Cuts the line without a sign, and returns the answer that the office has 30 s later. */
async function askAfterCut(line: ThinLine, office: Rollouts) {
  line.network.block('shop', 'office')
  await line.world.run(25_000)
  const answer = office.of('setting')
  await line.world.run(5000)
  return (await answer).nodes
}

test.each([0, 60_000, 120_000, 180_000])(
  'one status request shows a metered follower as offline within 30 s, after hours at rest and %i ms',
  async (ms) => {
    const { line, office } = await lineWithSetting()
    await line.world.run(2 * 3_600_000 + ms)
    const away = { state: 'applied', linked: false, awaySinceMs: expect.any(Number) as number }
    expect(await askAfterCut(line, office)).toMatchObject([away])
  },
)

test('constant status requests keep a metered link below 10 MB a month, and a new version is still watched', async () => {
  const { line, office } = await lineWithSetting()
  const ask = () => void office.all()
  await line.monthAtRest(3, ask)
  expect(await line.monthAtRest(4, ask)).toBeLessThan(10e6)
  await line.store('office').write([{ path: 'setting', decide: () => '2' }])
  await line.monthAtRest(0.5, ask)
  expect(await askAfterCut(line, office)).toMatchObject([{ state: 'received', linked: false }])
})
