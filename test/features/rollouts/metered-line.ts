import { ThinLine } from '../../sim/thin-line.ts'
import { Rollouts } from '../../../src/features/rollouts/rollouts.ts'
import type { Sync } from '../../../src/sync/sync.ts'

const rolloutsOf = (sync: Sync) => sync.use(new Rollouts(sync))

/** Starts an office, and a metered shop that has applied the entry `setting`. */
export async function lineWithSetting(): Promise<{ line: ThinLine; office: Rollouts }> {
  const line = new ThinLine()
  await line.start('office')
  await line.start('shop', { metered: true, keys: ['setting'] })
  const office = rolloutsOf(line.sync('office'))
  const shop = rolloutsOf(line.sync('shop'))
  await line.world.run(30_000)
  await line.store('office').write([{ path: 'setting', decide: () => '1' }])
  await line.arrival('shop', 'setting', 1)
  await shop.report('setting', {})
  return { line, office }
}
