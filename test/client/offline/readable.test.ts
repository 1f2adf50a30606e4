import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { tablet } from './tablet.ts'

const token = 'ada-0123456789abcdef'

function refuse(): never {
  throw new Error('not for Ada')
}

const SETTINGS: Record<string, ServerOptions> = {
  'no filter': {},
  'an index': { index: { 'jobs/*': ['n', 'secret'] } },
  read: { filters: { 'jobs/*': { read: (path, job) => (path === 'jobs/bob' ? refuse() : job) } } },
  readList: { filters: { 'jobs/*': { readList: (_, jobs) => jobs.slice(0, 2) } } },
  beforeRead: { filters: { 'jobs/bob': { beforeRead: refuse } } },
}

const QUERIES = [
  ...['', 'limit=2', 'limit=1', 'limit=2&orderBy=n', 'where=secret:1', 'where=n:x'],
  ...['count=true', 'count=true&groupBy=secret&sum=n'],
]

test.each(Object.keys(SETTINGS))(
  "with %s, another user's entry changes no answer",
  async (name) => {
    const tokenFile = `${scratchDir()}/tokens.json`
    const permissions = [{ verbs: ['read'], paths: ['jobs/ada', 'jobs/crew'] }]
    await writeFile(
      tokenFile,
      JSON.stringify({ tokens: [{ name: 'ada', token, rights: permissions }] }),
    )
    const { url, state } = await runningNode({ tokenFile, ...SETTINGS[name] })
    const answerTo = async (query: string) => {
      const headers = { authorization: `Bearer ${token}` }
      const answer = await fetch(`${url}/jobs/*?readable=true&${query}`, { headers })
      expect(answer.status).toBe(200)
      return [await answer.text(), answer.headers.get('link'), answer.headers.get('skerry-hints')]
    }
    for (const id of ['ada', 'crew']) await state.set(`jobs/${id}`, { n: 1 })
    const alone = await Promise.all(QUERIES.map(answerTo))
    await state.set('jobs/bob', { n: 7, secret: '1' })
    expect(await Promise.all(QUERIES.map(answerTo))).toEqual(alone)

    const clients = [
      connected(url, { token }),
      await tablet({ token, keep: ['jobs/*'] }).visit({ url }),
    ]
    const watches = clients.map((client) => client.watch('jobs/*', { readable: true }))
    const shown = () => watches.map(({ value }) => value?.map(({ data }) => data))
    await expect.poll(shown).toEqual(Array(2).fill([{ n: 1 }, { n: 1 }]))
    for (const id of ['bob', 'ada']) await state.set(`jobs/${id}`, { n: 2 })
    await expect.poll(shown).toEqual(Array(2).fill([{ n: 1 }, { n: 2 }]))
  },
)
