import { toggle } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

export const peopleOptions = group('Access', {
  peopleFromLeader: {
    kind: toggle,
    text: 'Take [people and tokens](people.md) from the leader, and keep them for when it is out of reach. Callers then need a token.',
    default: false,
  },
})
