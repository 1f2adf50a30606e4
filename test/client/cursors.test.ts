import { expect, test } from 'vitest'
import type { Entry, ListQuery } from '../../src/client.ts'
import { runningNode } from '../server/running.ts'
import { connected } from './connected.ts'

test.each(['node', 'client', 'device'])(
  "a %s pages after an entry's JSON, and refuses a cursor without the sorted field",
  async (kind) => {
    const node = await runningNode()
    for (const n of [3, 1, 4, 2]) await node.state.set(`a/${n}`, { n })
    await node.state.patch('a/3', { done: true })
    const client = connected(node.url, {
      ...(kind === 'device' && { offline: true, keep: ['a/*'] }),
    })
    await client.sync.caughtUp()
    const list = (options: ListQuery): Promise<Entry[]> =>
      kind === 'node' ? node.state.list('a/*', options) : client.list('a/*', options)
    for (const orderBy of [undefined, 'n', '$created', '$updated', 'done:asc,n:desc']) {
      const all = await list({ orderBy })
      for (const [at, entry] of all.entries())
        expect(await list({ orderBy, after: JSON.parse(JSON.stringify(entry)) as Entry })).toEqual(
          all.slice(at + 1),
        )
    }
    const after = { path: 'a/2', created: 1n }
    await list({ orderBy: '$path', after })
    await list({ orderBy: 'n', after: { ...after, data: { n: 2 } } })
    await expect(list({ orderBy: 'n', after })).rejects.toThrow("'after' lacks 'n'")
  },
)
