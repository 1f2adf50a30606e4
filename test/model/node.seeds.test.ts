import { byTier } from '../support/tiers.ts'
import { modelTest } from './scene.ts'

modelTest('writes keep their order, and reads see one moment', {
  runs: byTier(3, { long: 10, soak: 20 }),
})
