import { expect, test } from 'vitest'
import type { Client, ClientOptions } from '../../../src/client.ts'
import { MemoryEngine, type Row } from '../../../src/client/offline/storage/engine.ts'
import { connected } from '../connected.ts'
import { KEY } from '../offline/sealed.ts'
import { NOWHERE } from '../offline/tablet.ts'
import { SAVE_AT_UNLOAD, type SaveAtUnload } from '../../../src/client/unload.ts'

/** A device on which the test decides when a closing page's row is committed. Chromium has a test of its own. */
function browser() {
  const [engines, commits] = [new Map<string, MemoryEngine>(), [] as (() => void)[]]
  class PageEngine extends MemoryEngine {
    override readonly lasts = true
    putAtOnce(row: Row): void {
      commits.push(() => this.apply([['record', (row as { key: string }).key, row]]))
    }
    toJSON() {
      return [...this.rows.record.values()]
    }
  }
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new PageEngine()).get(name)!
  return {
    tab: async (options: ClientOptions = {}) => {
      const client = connected(NOWHERE, { offline: 'unloading', storage, ...options })
      await expect.poll(() => client.sync.state.ready, { interval: 5 }).toBe(true)
      await client.sync.retry()
      return client
    },
    commit: () => commits.splice(0).map((commit) => commit()).length,
    stored: () =>
      JSON.stringify([...engines], (_, each: unknown) => (typeof each === 'bigint' ? 0 : each)),
  }
}

const leave = (client: Client) =>
  (client as { [SAVE_AT_UNLOAD]?: SaveAtUnload })[SAVE_AT_UNLOAD]!([
    { path: 'a/1', data: { text: 'last words' } },
  ])

const encrypted = { encryption: KEY }

test.each<[string, ClientOptions, ClientOptions]>([
  ['plain', {}, {}],
  ['encrypted', encrypted, encrypted],
  ['newly encrypted', {}, encrypted],
])(
  'a %s device queues the last write of a page once, and only for its user',
  async (_, before, after) => {
    const { tab, commit, stored } = browser()
    const first = await tab({ ...before, token: 'ada' })
    leave(first)
    await first.close()
    commit()
    expect(stored().includes('last words')).toBe(before !== encrypted)
    expect(await (await tab({ ...after, token: 'bob' })).close()).toBe(0)
    expect(await (await tab({ ...after, token: 'ada' })).close()).toBe(1)
    const last = await tab({ ...after, token: 'ada' })
    expect([last.sync.state.pending, (await last.get('a/1'))?.data]).toEqual([
      1,
      { text: 'last words' },
    ])
  },
)

test('erase() counts that write as unsent', async () => {
  const { tab, commit } = browser()
  const client = await tab()
  leave(client)
  commit()
  await expect(client.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  expect(client.sync.state.pending).toBe(1)
})

test.each([{}, encrypted])(
  'a write that comes after an erase does not reach the next user: %j',
  async (options) => {
    const { tab, commit, stored } = browser()
    const client = await tab(options)
    leave(client)
    await client.erase()
    expect(commit()).toBe(1)
    const next = await tab(options)
    expect(next.sync.state.pending).toBe(0)
    expect(stored()).not.toContain('last words')
    await next.erase()
  },
)
