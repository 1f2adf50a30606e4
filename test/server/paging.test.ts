import { writeFile } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import type { ServerOptions } from '../../src/index.ts'
import { directory } from './directory.ts'
import { failure, runningNode } from './running.ts'

const BASE = 1767602580000000000n

const entry = (path: string, created: bigint) => ({
  path,
  created,
  updated: 0n,
  origin: 'x',
  data: '1',
})

/** A node with 30 entries, of which `together` were created in each moment. */
async function filled(together: number, options: ServerOptions = {}) {
  const server = await runningNode(options)
  const entries = Array.from({ length: 30 }, (_, n) =>
    entry(`log/${(n * 7) % 30}`, BASE + BigInt(Math.floor(n / together))),
  )
  await server.store.merge(entries, { peer: 'x' })
  return { store: server.store, state: server.state, url: server.url }
}

interface Page {
  readonly paths: string[]
  readonly next: string | undefined
}

async function page(url: string): Promise<Page> {
  const answer = await fetch(url)
  const paths = ((await answer.json()) as { path: string }[]).map(({ path }) => path)
  const link = answer.headers.get('link')
  const [, next] = /^<(.+)>; rel="next"$/.exec(link ?? '') ?? []
  return { paths, next: next && new URL(next, answer.url).href }
}

/** All pages from the URL on; `meanwhile` is done after each. */
async function pages(url: string, meanwhile?: (read: Page) => Promise<void>): Promise<string[][]> {
  const found: string[][] = []
  for (let next: string | undefined = url; next !== undefined;) {
    const read = await page(next)
    found.push(read.paths)
    await meanwhile?.(read)
    next = read.next
  }
  return found
}

const whole = async (url: string): Promise<string[]> => (await page(url)).paths

test('the link to the next page stays under the prefix that a proxy adds', async () => {
  const { url } = await filled(1)
  const { headers } = await fetch(`${url}/log/*?limit=2`)
  const [, next] = /^<(.+)>; rel="next"$/.exec(headers.get('link')!)!
  const { pathname, search } = new URL(next!, 'https://skerry.example/state/log/*?limit=2')
  expect(pathname).toBe('/state/log/*')
  expect(await whole(`${url}/log/*${search}`)).toHaveLength(2)
})

test.each([1, 4, 30])(
  'pages lead to each entry once, in order, where %i were created in one moment',
  async (together) => {
    const { url } = await filled(together)
    const ranges = [`from=${BASE}&to=${BASE + 3n}`, `from=1&to=0`, 'to=9999999999999999999']
    const queries = ranges.flatMap((range) => [`${range}&order=desc`, `${range}&order=asc`])
    for (const query of queries) {
      const found = await pages(`${url}/log/*?limit=10&${query}`)
      expect(found.flat()).toEqual(await whole(`${url}/log/*?${query}`))
      expect(found).toHaveLength(Math.max(1, Math.ceil(found.flat().length / 10)))
    }
    expect(await pages(`${url}/*/*?limit=7`)).toHaveLength(5)
  },
)

test('pages skip and repeat nothing while others write and delete', async () => {
  const { store, url } = await filled(30)
  const before = await whole(`${url}/log/*`)
  const gone = new Set<string>()
  let written = 0
  const found = await pages(`${url}/log/*?limit=5`, async ({ paths }) => {
    // The page's last entry goes, another one is overwritten, and there is a new one on top.
    gone.add(paths.at(-1)!)
    await store.write([
      { path: paths.at(-1)!, decide: () => null },
      { path: paths[0]!, decide: () => '2' },
      { path: `log/new-${written++}`, decide: () => '3' },
    ])
  })
  expect(gone.size).toBe(6)
  expect(found.flat()).toEqual(before)
})

test('pages are full even if read filters hide entries', async () => {
  const { url } = await filled(30, {
    filters: { 'log/*': { read: (path, { data }) => (path.endsWith('1') ? undefined : { data }) } },
  })
  const found = await pages(`${url}/log/*?limit=9`)
  expect(found.map(({ length }) => length)).toEqual([9, 9, 9])
  expect(found.flat()).toEqual(await whole(`${url}/log/*`))
})

test("the link to the next page gives no access beyond the caller's permissions", async () => {
  const tokenFile = `${await directory()}/tokens.json`
  const anonymous = [{ verbs: ['read'], paths: ['log/*'] }]
  await writeFile(tokenFile, JSON.stringify({ tokens: [], anonymous }))
  const { url } = await filled(30, { tokenFile })
  const found = await pages(`${url}/log/*?limit=10`)
  expect(found.flat()).toEqual(await whole(`${url}/log/*`))
  const { next } = await page(`${url}/log/*?limit=10`)
  const other = await fetch(next!.replace('/log/', '/secret/'))
  expect(await failure(other)).toEqual({ status: 401, code: 'SKERRY_UNAUTHENTICATED' })
})

test('a page is read by the index of creations, where that has the glob', async () => {
  const { store, url } = await filled(1)
  const all = vi.spyOn(store, 'visit')
  for (const glob of ['log/*', '*/*'])
    expect((await pages(`${url}/${glob}?limit=10`)).flat()).toHaveLength(30)
  expect(all).not.toHaveBeenCalled()
  expect((await pages(`${url}/log/1*?limit=4`)).flat()).toHaveLength(11)
  expect(all).toHaveBeenCalledTimes(3)
})

test('an embedded list can also continue after a given entry', async () => {
  const { state } = await filled(30)
  const all = await state.list('log/*')
  const after = all[9]!
  expect(await state.list('log/*', { after })).toEqual(all.slice(10))
  expect(await state.list('log/*', { after, limit: 3 })).toEqual(all.slice(10, 13))
})

test.each(['after=', 'after=x', 'after=MSBh*', 'after=MSBh&after=MSBh'])(
  'a page with %s is refused',
  async (query) => {
    const { url } = await runningNode()
    const answer = await fetch(`${url}/log/*?limit=2&${query}`)
    expect(await failure(answer)).toEqual({ status: 400, code: 'SKERRY_RANGE_INVALID' })
  },
)
