import { expect, test } from 'vitest'
import { relocationRows } from '../../../src/cli/status/relocation.ts'
import { followerWords } from '../../../src/features/status/verdict.ts'

test.each([
  [1, 1, 'as 1 of 1 node knows'],
  [0, 1, 'as 0 of 1 node knows'],
  [1, 3, 'as 1 of 3 nodes knows'],
  [2, 3, 'as 2 of 3 nodes know'],
])('%i of %i nodes that know of a move are counted in good English', (knowing, all, words) => {
  const nodes = Array.from({ length: all }, (_, i) => ({
    node: `shop${i}`,
    refusal: undefined,
    state: i < knowing ? ('knows' as const) : ('unaware' as const),
  }))
  const relocation = { url: 'https://office2.example', node: 'office', sinceMs: 0, nodes }
  expect(relocationRows({ leader: undefined, relocation })).toEqual([
    ['moves to', `https://office2.example, ${words}`],
  ])
})

test('a leader has moved once the link to its new address is open', () => {
  const status = { leader: { told: 'b' }, links: [{ url: 'b', open: true }] }
  expect(relocationRows(status as never)).toEqual([['leader', 'has moved to b']])
})

test('the state of a follower is described in words, and an unknown one as it is', () => {
  expect(['knows', 'later'].map(followerWords)).toEqual(['knows it', 'later'])
})
