import { toggle, whole } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

const duration = whole('<ms>', 1000, 365 * 86_400_000)

export const userOptions = group('Access', {
  peopleFromLeader: {
    kind: toggle,
    text: 'Take [users and tokens](operate/users.md) from the leader, and keep them for when it is unreachable. Callers then need a token.',
    default: false,
  },
  sessionMs: {
    kind: duration,
    text: 'How long the token of a [sign-in](users.md#sign-in) lasts unless it is renewed, from a second to a year.',
    default: 12 * 3_600_000,
    unset: 'twelve hours',
  },
  sessionMaxMs: {
    kind: duration,
    text: 'How long after a sign-in its session ends even if it is renewed, from a second to a year.',
    unset: 'seven days, or `sessionMs` if that is longer',
  },
  managePeople: {
    kind: toggle,
    text: 'Let administrators [manage users](users.md#the-users-page) in the dashboard and over HTTP, and users set their passwords. The node then writes its token file.',
    default: false,
  },
})
