import { expect, test } from 'vitest'
import { simulate } from '../../../../src/sim/scenario.ts'
import type { Defect } from './machine.ts'
import { continuousScenario } from './scenario.ts'

test.for<[Defect, RegExp]>([
  ['drops a segment', /^(restore|claim): /],
  ['misses a commit', /^(boundary|claim): /],
  ['trusts its mark', /^(boundary|claim): /],
  ['keeps too little', /^restore: .*nothing from before that time/],
  ['skips files', /^files: /],
  ['forgets its bucket', /^missing: /],
  ['frees no room', /^room: /],
])('the checker notices a backup that %s', async ([defect, expected]) => {
  let violation: string | undefined
  for (let seed = 1; seed <= 5 && violation === undefined; seed++)
    violation = (await simulate(continuousScenario(defect), seed)).violation
  expect(violation).toMatch(expected)
})
