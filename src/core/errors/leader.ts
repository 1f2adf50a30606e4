import { excerpt } from './excerpt.ts'

export const leaderErrors = {
  LEADER_MISSING: {
    status: 409,
    message: () =>
      'this node follows no leader, so it has no address to change; start it with --leader first',
  },
  LEADER_UNEXPECTED: {
    status: 409,
    message: (url: string, found: string, expected: string) =>
      `node '${excerpt(found)}' is at ${excerpt(url)}, where the leader said that '${excerpt(expected)}' would be; ` +
      'its other addresses are tried',
  },
  RELOCATION_REFUSED: {
    status: 403,
    message: (why: string) => `the node does not follow its leader to another address: ${why}`,
  },
} as const
