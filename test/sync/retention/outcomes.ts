export type Pattern = 'pulled' | 'pushed' | 'evicted' | 'two-way'

const INTACT = {
  pulled: 'a b / a b',
  pushed: 'a b / a b',
  evicted: 'a b (A) / A',
  'two-way': 'a b / a b',
}

/**
 * The entries of leader / follower after each event, and their findings. `a` is older than the backups, `b` is newer,
 * and `x` was deleted since. A follower that lacks `a` creates it again, as `A`. Parentheses mark withheld versions,
 * and `-x` is the delete of `x`.
 */
export const OUTCOMES = {
  nothing: INTACT,
  'leader restored': {
    ...INTACT,
    pulled: 'a x / a b, leader-lacks',
    evicted: 'a x (A) (-x) / A, lacks-evicted',
  },
  'leader restored, then `recover`': { ...INTACT, evicted: 'a x (A) (-x) / A, lacks-evicted' },
  'leader on an empty disk': {
    pulled: '- / a b, began-empty, leader-lacks',
    pushed: 'a b / a b, began-empty',
    evicted: 'A / A, began-empty, lacks-evicted',
    'two-way': 'a b / a b, began-empty',
  },
  'follower rolled back': INTACT,
  'follower on an empty disk': INTACT,
  'follower replaced under a new id': { ...INTACT, pushed: 'A b / A' },
  'follower forgotten, and back with `x` after the purge': {
    ...INTACT,
    pushed: 'a b (x) / a b x',
    evicted: 'a b (A) (x) / A x',
    'two-way': 'a b (x) / a b x',
  },
  'changed to two-way, or from that to pulled': { ...INTACT, evicted: 'a b / a b' },
} satisfies Record<string, Record<Pattern, string>>
