import { expect } from 'vitest'
import { COMMIT_RULES, SENDER_RULES } from '../../src/store/withheld/decision.ts'
import { AHEAD_RULES } from '../../src/sync/retention/mirror/pulled.ts'
import { OUTCOMES } from '../sync/retention/outcomes.ts'
import { markdownTable } from './reference.ts'
import { read } from './sources.ts'

const RULES = { COMMIT_RULES, SENDER_RULES, AHEAD_RULES }
const DECISION = 'src/store/withheld/decision.ts'
const PULLED = 'src/sync/retention/mirror/pulled.ts'
const PATTERNS = ['pulled', 'pushed', 'evicted', 'two-way'] as const

function rulesTable(path: string, name: keyof typeof RULES): string {
  const body = read(path).split(`const ${name}`)[1]!.split('\n]')[0]!
  const comments = Array.from(body.matchAll(/\/\/ (.*)/g), ([, comment]) => comment!)
  expect(comments, `each row of ${name} has a comment of one line`).toHaveLength(RULES[name].length)
  const rows = RULES[name].map(([, outcome], at) => [comments[at]!, `\`${outcome}\``])
  return markdownTable(['Case', 'Result'], rows)
}

export function retentionPage(): string {
  const outcomes = Object.entries(OUTCOMES).map(([event, cells]) => [
    event,
    ...PATTERNS.map((pattern) => cells[pattern]),
  ])
  return [
    '## A version arrives',
    `The commit decides, by the first row that applies (\`${DECISION}\`). \`protect\` withholds the version, and marks it as the replacement of an evicted entry.`,
    rulesTable(DECISION, 'COMMIT_RULES'),
    'The link reports on the entries of a stale peer only. It sums up its facts first, because `doubted` and `deleted` are all that another implementation of `Store` knows.',
    rulesTable(DECISION, 'SENDER_RULES'),
    '## A follower has a pulled version that its leader lacks',
    `With \`follow\`, the follower takes the leader's version or deletes its own (\`${PULLED}\`). With \`keep\`, it reports \`leader-lacks\`.`,
    rulesTable(PULLED, 'AHEAD_RULES'),
    '## How they combine',
    '`test/sync/retention/combinations.test.ts` plays each cell. Entries `a` and `x` are written, both nodes are backed up, `b` is written, and `x` is deleted. After the event, a follower that lacks `a` creates it again, as `A`.',
    'A cell lists the entries of leader / follower, and then the findings. Parentheses mark withheld versions, and `-x` is the delete of `x`.',
    markdownTable(['Event', ...PATTERNS], outcomes),
    'A node with a new id gets no pushed entries back, so its `A` is an ordinary overwrite, unless `a` was evicted.',
  ].join('\n\n')
}
