import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { matches } from '../../src/core/path.ts'
import { allOf } from '../../src/store/engine.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { Skips } from '../../src/store/sqlite/skips.ts'
import type { Walk } from '../../src/store/store-engine.ts'
import { LocalStore } from '../../src/store/local.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { directory } from '../server/directory.ts'

async function storeWith(paths: readonly string[]) {
  const engine = await openEngine(await directory())
  const store = await LocalStore.open(engine, new VirtualEnv())
  onTestFinished(() => store.close())
  const write = (some: readonly string[], data: string | null) =>
    store.write(some.map((path) => ({ path, decide: () => data })))
  await write(paths, '1')
  /** Lists the rows that a scan reads, whether they match or not. */
  const read = async (walk: Omit<Extract<Walk, { by: 'path' }>, 'by'>) => {
    const entries = []
    for await (const chunk of engine.walk({ by: 'path', ...walk }))
      entries.push(...chunk.map(({ entry }) => entry))
    return entries
  }
  return { write, read, engine }
}

// `-` and `.` sort before `/`, and `0` just after it. UTF-8 and UTF-16 order the last three differently.
const NAMES = ['a', 'a-', 'a.b', 'a0', 'aa', 'b', 'é', '日', '\uff5e', '😀', '\u{10FFFF}']

test('a scan that skips finds what a scan of all rows finds', async () => {
  const name = fc.constantFrom(...NAMES)
  const path = fc.array(name, { minLength: 2, maxLength: 4 }).map((names) => names.join('/'))
  // A scan begins to skip only after a long gap, so each folder at the top begins with one.
  const gaps = NAMES.flatMap((top) =>
    Array.from({ length: 40 }, (_, n) => [`${top}/0${n}`, `${top}/0/${n}`, `${top}/0/0/${n}`]),
  )
  const paths = [...new Set(await fc.sample(path, { seed: 1, numRuns: 3000 })), ...gaps.flat()]
  const { write, read, engine } = await storeWith(paths)
  await write(
    paths.filter((_, at) => at % 4 === 0),
    null,
  )
  const all = await read({ pattern: '**' })
  const segment = fc.oneof(
    name,
    fc.constant('*'),
    name.map((start) => `${start}*`),
  )
  const glob = fc
    .tuple(fc.array(segment, { minLength: 2, maxLength: 4 }), fc.constantFrom('', '', '/**'))
    .map(([segments, below]) => segments.join('/') + below)
  const start = fc.option(fc.nat(all.length - 1), { nil: undefined, freq: 2 })
  await fc.assert(
    fc.property(glob, start, fc.boolean(), async (pattern, at, visibleOnly) => {
      // A page goes on after a path of its own scan.
      const matching = all.filter(({ path }) => matches(pattern, path))
      const after = at === undefined ? undefined : matching[at % matching.length]?.path
      const rest = matching.slice(matching.findIndex(({ path }) => path === after) + 1)
      const shown = (entries: typeof all) =>
        entries.filter(({ data }) => !visibleOnly || data !== null).map(({ path }) => path)
      const found = await read({ pattern, after, visibleOnly })
      expect(shown(found.filter(({ path }) => matches(pattern, path)))).toEqual(shown(rest))
      if (!visibleOnly || after !== undefined) return
      const listed = await allOf(engine.paths!(pattern))
      expect(listed.filter((path) => matches(pattern, path))).toEqual(shown(rest))
    }),
    { numRuns: 400 },
  )
})

test.each(['groups/*/names/ada', 'groups/*/names/a*', 'groups/*/names/*', 'groups/*/names/**'])(
  'a scan of %s reads as many rows beside few messages as beside many',
  async (pattern) => {
    const inGroups = (...paths: string[]) =>
      ['one', 'two', 'three'].flatMap((group) => paths.map((path) => `groups/${group}/${path}`))
    const others = (count: number) =>
      Array.from({ length: count }, (_, n) => inGroups(`messages/${n}`, `read/${n}`)).flat()
    const { write, read, engine } = await storeWith([...inGroups('names/ada'), ...others(40)])
    const before = await read({ pattern })
    await write(others(300), '2')
    expect(before.filter(({ path }) => matches(pattern, path))).toHaveLength(3)
    expect(await read({ pattern })).toHaveLength(before.length)
    expect(await allOf(engine.paths!(pattern))).toHaveLength(before.length)
  },
)

test.each(['users/*/profile', 'users/*/none'])(
  'a scan of %s does not skip in small folders, where reading on is faster',
  async (pattern) => {
    const folder = (n: number) => ['a', 'b', 'c', 'profile'].map((name) => `users/${n}/${name}`)
    const { read } = await storeWith(Array.from({ length: 100 }, (_, n) => folder(n)).flat())
    const see = vi.spyOn(Skips.prototype, 'see')
    onTestFinished(() => see.mockRestore())
    await read({ pattern })
    expect(see).toHaveBeenCalledTimes(400)
    expect(see).not.toHaveReturnedWith(true)
  },
)
