// A placeholder in the pattern of an option would be taken for a name, so that the option applied to nothing.
import { expect, test } from 'vitest'
import { nodeOptions, resolveOptions } from '../../src/assembly/options.ts'
import { connect } from '../../src/client.ts'
import { createServer } from '../../src/index.ts'
import type { Option } from '../../src/server/options/option.ts'

const leader = 'office:1'
const run = () => []

/** Gives a pattern to each option that takes one. */
const USES: Record<string, (pattern: string) => object> = {
  filters: (pattern) => ({ filters: { [pattern]: { ttlMs: 1 } } }),
  actions: (pattern) => ({ actions: { [pattern]: { run } } }),
  tasks: (pattern) => ({ tasks: { [pattern]: { run } } }),
  migrations: (pattern) => ({ migrations: { [pattern]: [{ from: 'a', to: 'b' }] } }),
  history: (pattern) => ({ history: [`${pattern}=10`] }),
  index: (pattern) => ({ index: { [pattern]: 'a' } }),
  textIndex: (pattern) => ({ textIndex: { [pattern]: 'a' } }),
  unique: (pattern) => ({ unique: { [pattern]: ['a'] } }),
  evict: (pattern) => ({ leader, pushKey: '**', evict: { [pattern]: '1d' } }),
  keys: (pattern) => ({ keys: [{ path: pattern }] }),
  keyLeader: (pattern) => ({ leader, keyLeader: { [pattern]: 'other:1' } }),
  localKey: (pattern) => ({ localKey: pattern }),
  pullKey: (pattern) => ({ leader, pullKey: pattern }),
  pushKey: (pattern) => ({ leader, pushKey: pattern }),
  nodesKey: (pattern) => ({ nodesKey: pattern }),
  leaderWins: (pattern) => ({ leaderWins: pattern }),
  first: (pattern) => ({ first: pattern }),
  merge: (pattern) => ({ merge: pattern }),
  keepFiles: (pattern) => ({ keepFiles: pattern }),
  open: (pattern) => ({ static: true, open: pattern }),
  openRead: (pattern) => ({ static: true, openRead: pattern }),
}

test('the table has each option whose flag takes a pattern', () => {
  const taking = Object.entries<Option>({ ...nodeOptions })
    .filter(([, { kind }]) => /^<(path|glob)/.test(kind.placeholder ?? ''))
    .map(([name]) => name)
  expect(Object.keys(USES)).toEqual(expect.arrayContaining(taking))
})

test.each(Object.entries(USES))('the option %s refuses placeholders, and names *', (name, use) => {
  for (const segment of ['{team}', ':id', 'team-{id}', '{a,b}']) {
    const refusal = `'${segment}' is no placeholder here; write *`
    expect(() => resolveOptions(use(`teams/${segment}/*`))).toThrow(refusal)
    expect(() => resolveOptions(use(`teams/${segment}/*`))).toThrow(`option '${name}`)
  }
  for (const segment of ['red', 'urn:red', '::1', '{c1dcbf44-0000-4000-8000-000000000000}'])
    resolveOptions(use(`teams/${segment}/*`))
})

test("the path of a webhook and a client's keep refuse placeholders", async () => {
  const path = 'teams/{team}/*'
  const webhooks = { books: { path, url: 'http://127.0.0.1:1', secretFile: 'unread' } }
  await expect(createServer({ memory: true, webhooks })).rejects.toThrow('write *')
  expect(() => connect('http://127.0.0.1:1', { offline: true, keep: [path] })).toThrow('write *')
})
