import { describe, expect, test } from 'vitest'
import { ran } from '../../cli/scripted.ts'
import { diagnosed, NO_BACKUP, statusWith } from './diagnosed.ts'

const at = (seconds: number) => `1970-01-01T00:00:0${seconds}.000Z`

describe('status', () => {
  const lag = (entries: number, more = false) => ({
    key: `k${entries}`,
    entries,
    seconds: 90_061,
    more,
  })
  const link = { peer: 'a', open: true, refused: { count: 0 } }
  const known = { peer: 'a', linked: true, durable: true, sinceMs: 1000, lag: [], withheld: 0 }
  const sharingTwo = (sync: object, more: object = {}) =>
    statusWith({ keys: ['a', 'b'], ...sync }, { uptimeMs: 3_725_000, ...more })
  const oldest = 'the oldest written 1 d 1 h ago'
  const pivotKey = (key: string, entries: number) => ({
    key,
    lag: lag(entries),
    rewound: entries > 0,
    undeliverable: { count: entries },
  })

  test.each<[sync: object, more: object, lines: string[]]>([
    [
      {},
      { ready: false, durable: true },
      ['state | not ready, up 1 h 2 min, data on disk, 1 change so far', 'shares | a b', NO_BACKUP],
    ],
    [
      { withheld: 1, conflicts: 2 },
      {
        ...{
          app: { problem: 'p' },
          accessErrors: ['e'],
          deferred: 1,
          diskError: 'd',
          damagedCount: 3,
          lostWrites: 'l',
        },
        overruled: [{ path: 'o', writtenMs: 1000, members: ['m'] }],
        deviceConflicts: [{ path: 'd', writtenMs: 1000 }],
      },
      [
        NO_BACKUP,
        'app | not updated: p',
        'withheld | 1 version; see skerry withheld',
        'conflicts | 2 versions overruled unseen',
        `overruled | o ["m"], written ${at(1)}`,
        `device conflict | d, written ${at(1)}`,
        'not read | e',
        'deferred | 1 version stamped ahead',
        'disk | d',
        'damaged | 3 records on the disk',
        'lost | acknowledged writes: l',
      ],
    ],
    [
      {
        peers: [{ ...known, withheld: 1 }],
        links: [
          {
            ...{ ...link, repairing: { key: 'k', done: 1, total: 2 }, refused: { count: 1 } },
            unaccepted: { count: 4 },
          },
        ],
      },
      {},
      [
        'not taken | 4 versions, by a',
        'peer | a | open, repairing k: 1 of 2, 1 version of it withheld, 1 entry refused',
      ],
    ],
    [
      {
        peers: [{ ...known, lag: [lag(0, true)] }],
        links: [{ ...link, open: false, clockOffsetMs: 1.4 }],
      },
      {},
      ['peer | a | greeting, lacks what was not counted yet, clock 1 ms off'],
    ],
    [
      {
        peers: [
          { ...known, linked: false, endedMs: 2000, withheld: 1, lag: [lag(0), lag(2, true)] },
        ],
      },
      {},
      [
        `known | a | last linked on ${at(2)}, lacks 2 or more changes, ${oldest}, 1 version of it withheld`,
        `a lacks | k2 | 2 or more changes, ${oldest}`,
      ],
    ],
    [
      {},
      {
        pivot: {
          nodes: [
            { address: 'x', healthy: true, compatible: true, lag: [], lastCheck: 't' },
            {
              address: 'y',
              healthy: true,
              compatible: false,
              reason: 'old',
              lag: [],
              lastCheck: null,
            },
          ],
          leaders: [
            {
              leader: 'l',
              active: true,
              keys: [pivotKey('k', 0)],
              lastError: null,
              lastCheck: null,
            },
            {
              leader: 'm',
              active: false,
              keys: [pivotKey('k', 1)],
              lastError: 'e',
              lastCheck: 't',
            },
            { leader: 'idle', active: false, keys: [pivotKey('k', 0)] },
          ],
        },
      },
      [
        'pivot node | x | healthy, has all, checked on t',
        'pivot node | y | old, has all',
        'pivot leader | l | k: has all',
        `pivot leader | m | k: lacks 1 change, ${oldest}, the leader lost entries and gets them again, 1 undeliverable, e, checked on t`,
      ],
    ],
    [
      { peers: [{ ...known, lag: Array.from({ length: 102 }, () => lag(1)) }] },
      {},
      ['and 2 more; see --json'],
    ],
  ])('ends with what is special: %#', async (sync, more, expected) => {
    const { lines } = await ran('status', sharingTwo(sync, more))
    expect(lines.slice(-expected.length)).toEqual(expected)
  })

  test('lists at most twenty items', async () => {
    const peers = Array.from({ length: 22 }, (_, n) => ({ ...known, peer: `p${n}`, withheld: 1 }))
    const { lines } = await ran('status --check', diagnosed(sharingTwo({ peers })))
    expect([lines.length, lines.at(-1)]).toEqual([42, 'and 2 more'])
  })
})
