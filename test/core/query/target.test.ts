import { expect, test } from 'vitest'
import type { ListQuery } from '../../../src/core/query/options.ts'
import { targetOf } from '../../../src/core/query/target.ts'

test.each<[ListQuery, string]>([
  [{ where: { n: 1 }, limit: 5 }, '{"limit":5,"where":{"n":1}}'],
  [{ where: { n: { ne: 1 } } }, '{"needsNewerNode":true,"where":{"n":{"ne":1}}}'],
  [{ where: { $or: [{ n: 1 }] } }, '{"needsNewerNode":true,"where":{"$or":[{"n":1}]}}'],
  [{ orderBy: '$updated' }, '{"needsNewerNode":true,"orderBy":"$updated"}'],
  [{ readable: true }, '{"needsNewerNode":true,"readable":true}'],
  [
    { search: { text: 'tea', fields: ['name'] } },
    '{"needsNewerNode":2,"search":{"fields":["name"],"text":"tea","typos":false}}',
  ],
])('the query %j has the key under which devices have stored its list', (query, json) => {
  expect(targetOf('a/*', query)).toBe(`a/*\n${json}`)
})
