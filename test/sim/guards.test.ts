import { backups } from '../../src/sim/scenes/backups.ts'
import { rights } from '../../src/sim/scenes/rights.ts'
import { shareOfSeeds } from './seeds.ts'

shareOfSeeds([rights, backups])
