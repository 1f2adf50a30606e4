import { expect, test } from 'vitest'
import { judgeResumption, type ResumptionFacts } from '../../src/sync/stream/resumption.ts'

/** A peer that was linked a moment ago, and has all that it acknowledged. */
const back: ResumptionFacts = {
  ...{ named: 10, isRemembered: true, acknowledged: 10, acknowledgedIn: 'present' },
  ...{ mergedOf: 'present', collected: 8, isForgotten: false },
}
const stranger = { acknowledged: undefined, acknowledgedIn: undefined, mergedOf: undefined }
const renewed = { named: undefined, acknowledgedIn: 'former', mergedOf: 'former' } as const

test.each<[string, Partial<ResumptionFacts>, string | undefined, boolean]>([
  ['was linked a moment ago', {}, undefined, true],
  ['has more than it could acknowledge', { named: 12 }, undefined, true],
  ['names a run that is not remembered', { isRemembered: false }, undefined, false],
  ['was never here', { ...stranger, named: undefined }, 'unknown', false],
  ['is known by no epoch, and names a place', stranger, 'unknown', false],
  ['was set back', { named: 9 }, 'rewound', false],
  ['was emptied under its epoch', { named: undefined }, 'rewound', false],
  ['was away while tombstones were removed', { collected: 11 }, 'fenced', false],
  ['was forgotten', { isForgotten: true }, 'fenced', false],
  ['began a new epoch', renewed, undefined, false],
  ['began a new epoch after a long absence', { ...renewed, collected: 11 }, 'fenced', false],
  ['sent something, and acknowledged nothing', { acknowledged: undefined }, undefined, true],
])('a peer that %s', (_name, known, staleness, resumes) => {
  expect(judgeResumption({ ...back, ...known })).toEqual({ staleness, resumes })
})

const EPOCHS = ['present', 'former', undefined] as const

/** Every combination of facts, with each order that the three places can have. */
function* allFacts(): Generator<ResumptionFacts> {
  const places = [undefined, 1, 2, 3]
  for (const named of places)
    for (const acknowledged of places)
      for (const collected of [0, 1, 2, 3])
        for (const mergedOf of EPOCHS)
          for (const acknowledgedIn of acknowledged === undefined
            ? [undefined]
            : EPOCHS.slice(0, 2))
            for (const isRemembered of [true, false])
              for (const isForgotten of [true, false])
                yield {
                  ...{ named, acknowledged, collected, mergedOf },
                  ...{ acknowledgedIn, isRemembered, isForgotten },
                }
}

test('the stream resumes only with a peer that has all acknowledged changes and purged deletes', () => {
  let resumed = 0
  for (const facts of allFacts()) {
    const { staleness, resumes } = judgeResumption(facts)
    const { named = 0, acknowledged = 0, collected, isForgotten, mergedOf } = facts
    if (isForgotten) expect(staleness, JSON.stringify(facts)).toBeDefined()
    if (!resumes) continue
    resumed++
    expect(staleness).toBeUndefined()
    expect(mergedOf).toBe('present')
    expect(facts.isRemembered).toBe(true)
    expect(named).toBeGreaterThanOrEqual(Math.max(1, acknowledged, collected))
  }
  expect(resumed).toBeGreaterThan(0)
})
