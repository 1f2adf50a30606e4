import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  judgeAbsence,
  type PullRecord,
  type PullFindings,
} from '../../../src/features/pivot/following/absence.ts'

const record: PullRecord = {
  lastEntry: 100n,
  seq: 10,
  cursor: 10,
  rewound: false,
  incarnation: undefined,
}
const findings: PullFindings = {
  ...{ lastEntry: 120n, listed: 3, hasUnchangedEntry: true, missing: 90n, incarnation: undefined },
}
const process = { ...record, incarnation: 'process1' }
const cut = { ...record, incarnation: '~1' }
const counted = { ...cut, changes: 5n }
const replaced = { incarnation: '~2', hasUnchangedEntry: false }
const skerry = { ...record, incarnation: 'epoch1.run1' }

test.each<[string, PullRecord | undefined, Partial<PullFindings>, string]>([
  ['nothing is missing', record, { missing: undefined }, 'fine'],
  ['a witness, and lastEntry grew', record, {}, 'deleted'],
  ['a witness, and lastEntry stayed', record, { lastEntry: 100n }, 'deleted'],
  ['a witness, but lastEntry fell', record, { lastEntry: 99n }, 'rewound'],
  ['no witness', record, { hasUnchangedEntry: false }, 'doubted'],
  ['empty, above all', record, { hasUnchangedEntry: false, listed: 0 }, 'deleted'],
  [
    'empty, lastEntry stayed',
    record,
    { hasUnchangedEntry: false, listed: 0, lastEntry: 100n },
    'rewound',
  ],
  [
    'empty, something seen is newer',
    record,
    { hasUnchangedEntry: false, listed: 0, missing: 130n },
    'doubted',
  ],
  ['never pulled before', undefined, {}, 'rewound'],
  ['the same process', process, { incarnation: 'process1', hasUnchangedEntry: false }, 'deleted'],
  [
    'the same process, lastEntry fell',
    process,
    { incarnation: 'process1', lastEntry: 9n },
    'deleted',
  ],
  ['another process', process, { incarnation: 'process2' }, 'doubted'],
  [
    'another process, no witness',
    process,
    { incarnation: 'process2', hasUnchangedEntry: false },
    'rewound',
  ],
  [
    'another process, lastEntry stayed',
    process,
    { incarnation: 'process2', lastEntry: 100n },
    'rewound',
  ],
  ['a process that no longer tells', process, {}, 'doubted'],
  ['the first process that tells', record, { incarnation: 'process1' }, 'doubted'],
  [
    'a Skerry leader in the place of a Go leader',
    process,
    { incarnation: 'epoch1.run1' },
    'rewound',
  ],
  ['the same run of a Skerry leader', skerry, { incarnation: 'epoch1.run1' }, 'deleted'],
  ['a later run on the same data', skerry, { incarnation: 'epoch1.run2' }, 'unproven'],
  ['a later run, lastEntry fell', skerry, { incarnation: 'epoch1.run2', lastEntry: 9n }, 'rewound'],
  ['a Skerry leader with another epoch', skerry, { incarnation: 'epoch2.run2' }, 'rewound'],
  ['a reconnect', cut, { incarnation: '~2' }, 'doubted'],
  ['a reconnect, no witness', cut, replaced, 'doubted'],
  ['a reconnect to a process that told before', process, replaced, 'doubted'],
  [
    'a reconnect, and another key is gone',
    cut,
    { ...replaced, hasLostAnotherKey: true },
    'rewound',
  ],
  ['a reconnect, lastEntry fell', cut, { ...replaced, lastEntry: 0n }, 'rewound'],
  ['the count fell', counted, { ...replaced, changes: 4n }, 'rewound'],
  ['the count grew, no witness', counted, { ...replaced, changes: 6n }, 'doubted'],
  [
    'the count grew, lastEntry fell',
    counted,
    { ...replaced, changes: 6n, lastEntry: 9n },
    'doubted',
  ],
  ['the count grew, and a witness', counted, { incarnation: '~2', changes: 6n }, 'deleted'],
  [
    'the count grew over a restart',
    { ...process, changes: 5n },
    { incarnation: 'process2', changes: 6n },
    'doubted',
  ],
  ['still under repair', { ...record, rewound: true }, {}, 'rewound'],
])('%s', (_name, known, seen, verdict) => {
  expect(judgeAbsence(known, { ...findings, ...seen })).toBe(verdict)
})

test('absence is a delete only with proof', async () => {
  const timestamp = fc.bigInt({ min: 0n, max: 5n })
  const incarnation = fc.constantFrom(undefined, 'process1', 'process2', 'epoch.run1', 'epoch.run2')
  const records = fc.option(
    fc.record({
      ...{
        lastEntry: timestamp,
        seq: fc.nat(3),
        cursor: fc.nat(3),
        rewound: fc.boolean(),
        incarnation,
      },
    }),
    { nil: undefined },
  )
  const sightings = fc.record({
    ...{
      lastEntry: timestamp,
      listed: fc.nat(2),
      hasUnchangedEntry: fc.boolean(),
      missing: timestamp,
      incarnation,
    },
  })
  await fc.assert(
    fc.property(records, sightings, (known, seen) => {
      if (judgeAbsence(known, seen) !== 'deleted') return
      expect(known?.rewound).toBe(false)
      expect(seen.incarnation).toBe(known?.incarnation)
      if (seen.incarnation !== undefined) return
      expect(seen.lastEntry >= known!.lastEntry).toBe(true)
      const isEmptyAbove = seen.listed === 0 && seen.lastEntry > seen.missing
      expect(seen.hasUnchangedEntry || isEmptyAbove).toBe(true)
    }),
  )
})
