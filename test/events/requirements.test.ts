import { expect, test } from 'vitest'
import { requirements } from '../../src/events/placement/commit.ts'

test.each([
  ['QUORUM', 3],
  ['ALL', 5],
] as const)('%s of five replicas needs %i, however few nodes there are', (level, needed) => {
  expect(
    requirements(
      level,
      [
        { id: 'a', region: 'r' },
        { id: 'b', region: 'r' },
      ],
      5,
    ),
  ).toMatchObject([{ needed }])
})
