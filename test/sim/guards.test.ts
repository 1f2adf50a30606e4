import { backups } from '../../src/sim/scenes/backups.ts'
import { rights } from '../../src/sim/scenes/permissions.ts'
import { shareOfSeeds } from './seeds.ts'

shareOfSeeds([rights, backups])
