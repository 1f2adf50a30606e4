import { expect, test } from 'vitest'
import { counted, countOf, listed, spanOf } from '../../../src/features/status/format.ts'

test('figures and names are written for people', () => {
  const spans = [-5000, 999, 61_000, 93_784_000, 86_405_000].map((ms) => spanOf(ms))
  expect([...spans, spanOf(93_784_000, 1)]).toEqual([
    '0 s',
    '0 s',
    '1 min 1 s',
    '1 d 2 h',
    '1 d',
    '1 d',
  ])
  expect([
    countOf(999),
    counted(1, 'node'),
    counted(0, 'node'),
    counted(1234567, 'entry', 'entries'),
  ]).toEqual(['999', '1 node', '0 nodes', '1,234,567 entries'])
  expect(['', 'a', 'ab', 'abcd', 'abcde'].map((names) => listed([...names]))).toEqual([
    '',
    'a',
    'a and b',
    'a, b, c and d',
    'a, b, c and 2 more',
  ])
})
