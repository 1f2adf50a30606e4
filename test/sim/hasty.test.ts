import { test } from 'vitest'
import { commitScenario, ackBeforeMerge } from '../../src/sim/commits.ts'
import { expectFoundOut } from './seeds.ts'

test('a node that acknowledges before its disk has it is detected', { timeout: 300_000 }, () =>
  expectFoundOut(commitScenario({ sync: ackBeforeMerge }), 'commit'),
)
