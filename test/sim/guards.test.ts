import { backups } from '../../sim/scenes/backups.ts'
import { rights } from '../../sim/scenes/rights.ts'
import { shareOfSeeds } from './seeds.ts'

shareOfSeeds([rights, backups])
