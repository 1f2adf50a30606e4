import { describe, expect, test } from 'vitest'
import { VERBS } from '../../../src/server/access/access.ts'
import { Holder } from '../../../src/server/tokens/permissions.ts'
import { Tokens } from '../../../src/server/tokens/tokens.ts'

const TEMPLATES = [{ verbs: ['write'], paths: ['sales/{sub}/*', 'stock/{node}/**'] }] as const

test('a permission template applies to the subject and the nodes of a token, and to nobody else', () => {
  const holder = new Holder('shop1', TEMPLATES, { subject: 'shop1', nodes: ['till1', 'till2'] })
  const held = ['sales/shop1/*', 'sales/shop1/7', 'stock/till1/a/b', 'stock/till2/**']
  const others = ['sales/shop2/7', 'sales/*/7', 'sales/{sub}/7', 'stock/shop1/a', 'stock/till1']
  expect(held.filter((path) => !holder.may('write', path))).toEqual([])
  expect(others.filter((path) => holder.may('write', path))).toEqual([])
})

test.each(['*', '**', 'a/b', '', '.', '..', 'shop1/*', '{node}', 'a\n'])(
  'a permission template grants nothing if %j would be substituted',
  (subject) => {
    const holder = new Holder('x', TEMPLATES, { subject, nodes: [subject] })
    expect(holder.paths('write')).toEqual([])
  },
)

test('a subject may have any characters that a path has', () => {
  const holder = new Holder('x', TEMPLATES, { subject: 'mia@example.org', nodes: ['Zoë 1'] })
  expect(holder.paths('write')).toEqual(['sales/mia@example.org/*', 'stock/Zoë 1/**'])
})

test('a permission template grants nothing without a value to substitute, or for a reserved name', () => {
  expect(new Holder('x', TEMPLATES).paths('write')).toEqual([])
  const own = [{ verbs: ['write'], paths: ['{sub}/*'] }] as const
  expect(new Holder('x', own, { subject: '_skerry' }).paths('write')).toEqual([])
})

test('a permission covers its verbs, on all paths if it lists none, and admin includes monitor', () => {
  const permissions = [
    { verbs: ['admin'] },
    { verbs: ['read', 'delete'], paths: ['notes/*'] },
  ] as const
  const holder = new Holder('ada', permissions)
  expect(VERBS.map((verb) => [verb, holder.paths(verb)])).toEqual([
    ['read', ['notes/*']],
    ['write', []],
    ['delete', ['notes/*']],
    ['history', []],
    ['monitor', ['**']],
    ['admin', ['**']],
  ])
  expect([holder.may('delete', 'notes/1'), holder.may('write', 'notes/1')]).toEqual([true, false])
})

test('a caller without a token is anonymous and not authenticated', () => {
  const told = ({ anonymous, authenticated }: Holder) => [anonymous, authenticated]
  expect(told(new Holder('ada', []))).toEqual([false, true])
  expect(told(new Holder('anybody', [], { anonymous: true }))).toEqual([true, false])
})

test('a template with {sub} and {node} applies to each node of its subject', () => {
  const permissions = [{ verbs: ['read'], paths: ['{sub}/{node}/{sub}'] }] as const
  const holder = new Holder('x', permissions, { subject: 's', nodes: ['a', 'b'] })
  expect(holder.paths('read')).toEqual(['s/a/s', 's/b/s'])
})

describe('a token file', () => {
  const file = (path: string) =>
    JSON.stringify({
      tokens: ['shop1', 'shop2'].map((name) => ({
        ...{ name, token: `${name}-0123456789abcdef`, nodes: [`${name}-node`] },
        rights: [{ verbs: ['read'], paths: [path] }],
      })),
      anonymous: [{ verbs: ['read'], paths: ['notes/{sub}'] }],
    })

  test('gives each token its own part by one template', () => {
    const tokens = new Tokens(file('{node}/**'))
    const holder = tokens.principalOf('shop2-0123456789abcdef')!
    expect(holder.paths!('read')).toEqual(['shop2-node/**', 'notes/shop2'])
    expect(tokens.anonymous!.paths!('read')).toEqual([])
  })

  test.each([
    {},
    { verbs: ['look'] },
    { verbs: ['read', 'read'] },
    { verbs: ['read'], path: ['a'] },
    { verbs: ['read'], paths: [7] },
    { verbs: ['read'], paths: Array(257).fill('a') },
  ])('refuses an invalid permission: %j', (permission) => {
    const tokens = [{ name: 'x', token: 'x-0123456789abcdef', rights: [permission] }]
    expect(() => new Tokens(JSON.stringify({ tokens }))).toThrow()
    expect(
      () => new Tokens(JSON.stringify({ tokens: [{ ...tokens[0], rights: [] }] })),
    ).not.toThrow()
  })

  test.each(['sales/{name}/*', 'sales/x{sub}/*', '{sub}/**/x', '/{sub}'])('refuses %s', (path) => {
    expect(() => new Tokens(file(path))).toThrow('is not a valid path')
  })
})
