import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { Watcher } from '../../src/sim/watcher.ts'
import { matches } from '../../src/core/path.ts'
import { Query } from '../../src/core/query/query.ts'
import { invalidRange } from '../../src/core/query/words.ts'
import { Backlog } from '../../src/core/backlog.ts'
import { Patterns } from '../../src/core/patterns.ts'
import { ReplayBuffer } from '../../src/state/live/replay.ts'
import { Router } from '../../src/state/live/router.ts'
import type { View } from '../../src/state/live/view.ts'
import type { Range } from '../../src/state/reads/range.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { HurriedEnv } from '../budget/hurried.ts'
import { pathsOf, scene, type SceneOptions } from './scene.ts'

async function watched(options: SceneOptions = {}) {
  const made = await scene(options)
  const watch = (pattern: string, range?: Range, caller?: string) => {
    const watcher = Object.assign(new Watcher(), { caller })
    return Object.assign(watcher, { own: made.state.watch(pattern, watcher, undefined, range) })
  }
  return { ...made, watch }
}

const shown = ({ copy }: Watcher) => pathsOf(copy as { path: string }[]).join()
const kinds = ({ texts }: Watcher) =>
  texts.map((text) => (text.startsWith('{"snapshot":true') ? 'snapshot' : 'patch')).join()

test('watched globs beyond the first 128 get changes too, and keep their view when others are dropped', async () => {
  const { state, values, watch, pass } = await watched()
  const watchers = Array.from({ length: 130 }, (_, n) => watch(`g${n}/*`))
  watch('g127/*')
  watchers[0]!.own.close()
  await pass(30_000)
  watchers.push(watch('g129/*'))
  expect([state.watched, state.subscribers]).toEqual([129, 131])
  expect(state.subscriptions(Infinity)).toContainEqual({ pattern: 'g129/*', subscribers: 2 })
  for (const path of ['g127/a', 'g128/a', 'g129/a']) await values.set(path, 1)
  expect(watchers.slice(127).map(shown)).toEqual(['g127/a', 'g128/a', 'g129/a', 'g129/a'])
})

test('of the views without subscribers the oldest is dropped first, and none leaves a timer', async () => {
  const { env, state, store, watch, pass } = await watched()
  const { timers } = env
  for (let n = 0; n <= 64; n++) watch(`a/${n}`).own.close()
  await pass()
  const visit = vi.spyOn(store, 'visit')
  for (const path of ['a/0', 'a/1', 'a/64']) watch(path)
  await pass()
  expect(visit.mock.calls.map(([pattern]) => pattern)).toEqual(['a/0'])
  expect(state.subscriptions(9)).toHaveLength(3)
  state.close()
  expect([state.watched, env.timers]).toEqual([0, timers])
})

test('versions rise when the clock steps back', async () => {
  const { env, values, watch, pass } = await watched()
  const watcher = watch('a')
  await pass()
  env.stepClock(-1000)
  await values.set('a', 1)
  expect(watcher.versions[1]! > watcher.versions[0]!).toBe(true)
})

test('the read filter of each new view starts in a slice of its own', async () => {
  const read = vi.fn((_path: string, entry: { data: unknown }) => entry)
  const { env, state, values, pass } = await scene({ filters: { 'a/*': { read } } })
  await Promise.all([state.set('a/1', '1'), state.set('a/2', '2')])
  const waiting: (() => void)[] = []
  Object.assign(env, { nextSlice: () => new Promise<void>((resume) => waiting.push(resume)) })
  for (const path of ['a/1', 'a/2']) values.watch(path)
  const calls = [await pass().then(() => read.mock.calls.length)]
  for (const resume of waiting.splice(0)) {
    resume()
    calls.push(await pass().then(() => read.mock.calls.length))
  }
  expect(calls).toEqual([0, 1, 2])
})

test('a watch waits for beforeRead, and fails with it', async () => {
  const beforeRead = async (path: string) => {
    await new Promise(setImmediate)
    if (path === 'a/1') throw new Error('mine')
    await values.set('a/made', 1)
  }
  const { values, watch } = await watched({ filters: { 'a/*': { beforeRead } } })
  const [one, list] = [watch('a/1'), watch('a/*')]
  await list.frames(1)
  expect([one.reason, shown(list)]).toEqual(['failed', 'a/made'])
})

test.each([{}, { limit: 5 }])(
  'a view with %j reads anew after a bulk commit that concerns it, and skips its late parts',
  async (range) => {
    const { store, fill, watch, announce } = await watched()
    const [concerned, other] = [watch('a/*', range), watch('b/*', range)]
    await fill(1)
    const before = concerned.texts.length
    await announce({ bulk: { patterns: ['a/*'], written: [] } })
    const entry = store.readNow('a/0')!
    const change = { seq: store.seq, entry, before: entry, after: undefined, from: '' }
    await announce({ late: true, changes: [change] })
    expect([concerned.texts.length, shown(concerned), kinds(other)]).toEqual([
      before + 1,
      'a/0',
      'snapshot',
    ])
  },
)

test('a range delete sends nothing to the views that it does not affect', async () => {
  const { values, fill, watch, pass } = await watched()
  await fill(3)
  await values.set('b/9', 1)
  const watchers = [watch('a/9'), watch('*/9'), watch('*/9', { limit: 2 })]
  await pass()
  await values.delete('a/*').then(() => pass())
  expect(watchers.map(kinds)).toEqual(['snapshot', 'snapshot', 'snapshot'])
})

test.each([
  ['a/*', {}],
  ['*/*', {}],
  ['*/*', { orderBy: 'n' }],
])('the memory of the view %s %j is free again after deletes', async (pattern, range) => {
  const { values, fill, watch, pass } = await watched({ maxWatchedCharacters: 1000 })
  const watcher = watch(pattern, range)
  await watcher.frames(1)
  for (let round = 0; round < 3; round++) {
    await fill(9)
    await values.delete('a/0')
    await values.delete('a/*').then(() => pass())
  }
  await fill(9)
  expect(watcher.reason).toBeUndefined()
  await fill(10)
  expect(watcher.reason).toBe('large')
})

test.each([
  ['big', {}],
  ['*', {}],
  ['*', { limit: 1 }],
])('the view %s %j takes room from others, but not from its own reload', async (pattern, range) => {
  const { values, fill, watch, pass, announce } = await watched({ maxWatchedCharacters: 1000 })
  await values.set('big', 'x'.repeat(600))
  await fill(4)
  const first = watch(pattern, range)
  await announce({})
  await announce({ rewound: true })
  const others = [watch('a/*'), watch('a/*', { limit: 9 })]
  await pass()
  expect([first, ...others].map(({ reason }) => reason)).toEqual([undefined, 'large', 'large'])
})

test('views that outgrow their memory end: an unwatched one first, then the largest of the caller that holds most', async () => {
  const { state, values, watch, pass } = await watched({ maxWatchedCharacters: 10_000 })
  const watchers = [watch('a/*', {}, 'till'), watch('b/*', {}, 'shop'), watch('c/*', {}, 'shop')]
  watch('gone/*', {}, 'till').own.close()
  const grow = async (lengths: Record<string, number>) => {
    for (const [path, length] of Object.entries(lengths)) await values.set(path, 'x'.repeat(length))
    await pass()
    return [state.watched, ...watchers.map(({ reason }) => reason ?? 'open')].join()
  }
  await pass()
  const first = { 'a/1': 3000, 'b/1': 3000, 'c/1': 2500, 'gone/1': 1000 }
  expect(await grow(first)).toBe('4,open,open,open')
  expect(await grow({ 'a/2': 800 })).toBe('3,open,open,open')
  expect(await grow({ 'a/3': 800 })).toBe('2,open,large,open')
})

test('a small view displaces a large one, so that no caller can keep others from watching', async () => {
  const { values, watch, pass } = await watched({ maxWatchedCharacters: 10_000 })
  await values.set('a/1', 'x'.repeat(9800))
  await values.set('b/1', 'x'.repeat(300))
  const large = watch('a/*', {}, 'shop')
  await large.frames(1)
  const small = watch('b/*', {}, 'till')
  await pass()
  expect([large.reason, small.reason, shown(small)]).toEqual(['large', undefined, 'b/1'])
})

test('a watch with a limit keeps no more spare entries than it began with', async () => {
  const { state, fill, watch } = await watched()
  const watcher = watch('a/*', { orderBy: 'n', limit: 2 })
  await fill(0)
  await fill(50)
  // This entry sorts behind the spare ones, so it must not take the place of those that were dropped.
  await state.set('a/last', '{"n":99}')
  const sent = watcher.texts.length
  for (let n = 0; n < 33; n++) {
    await state.delete(`a/${n}`)
    await watcher.frames(sent + n + 1)
    expect(shown(watcher)).toBe(`a/${n + 1},a/${n + 2}`)
  }
  expect(kinds(watcher)).toMatch(/(,patch){32},snapshot$/)
})

test('a watch with a limit reads again if its spare entries leave while it loads', async () => {
  const { store, state, fill, watch } = await watched()
  await fill(40)
  const visit = store.visit.bind(store)
  vi.spyOn(store, 'visit').mockImplementationOnce(async (...asked) => {
    const seq = await visit(...asked)
    for (let n = 0; n < 35; n++) await state.delete(`a/${n}`)
    return seq
  })
  const watcher = watch('a/*', { orderBy: 'n', limit: 1 })
  await watcher.frames(1)
  expect([shown(watcher), kinds(watcher)]).toEqual(['a/35', 'snapshot'])
})

test.each([{}, { limit: 9 }])(
  'changes during the load of a view with %j pass its read filter',
  async (range) => {
    const read = (path: string) => (path === 'a/hidden' ? undefined : { data: 'shown' })
    const { store, state, watch } = await watched({ filters: { 'a/*': { read } } })
    const visit = store.visit.bind(store)
    vi.spyOn(store.creations, 'covers').mockReturnValue(false)
    vi.spyOn(store, 'visit').mockImplementationOnce(async (...asked) => {
      const seq = await visit(...asked)
      for (const path of ['a/hidden', 'a/1']) await state.set(path, '"secret"')
      return seq
    })
    const watcher = watch('a/*', range)
    await watcher.frames(1)
    expect(watcher.copy).toMatchObject([{ path: 'a/1', data: 'shown' }])
  },
)

test('a change that is longer than the list is sent as a snapshot, and ends the replay', async () => {
  const { state, values, fill, watch, pass } = await watched()
  await fill(9)
  const watcher = watch('a/*')
  await pass()
  await values.set('a/0', 1)
  await fill(9).then(() =>
    values.batch([...'012345678'].map((n) => ({ op: 'delete', path: `a/${n}` }))),
  )
  expect(kinds(watcher)).toMatch(/^snapshot,patch,.*snapshot$/)
  await fill(9)
  const back = new Watcher()
  state.watch('a/*', back, watcher.versions.at(-3))
  expect(kinds(back)).toBe('snapshot')
})

test('a long snapshot is built once for all subscribers, in parts that make up its text', async () => {
  const env = new HurriedEnv()
  const { state } = await watched({ env })
  for (const name of 'abcde') await state.set(name, `"${name.repeat(300_000)}"`)
  const frames = await Promise.all([subscribe(), subscribe()])
  const { pauses } = env
  expect([frames[1] === frames[0], (await subscribe()) === frames[0]]).toEqual([true, true])
  expect(env.pauses).toBe(pauses)
  const { parts, text } = frames[0]
  expect([parts!.length, parts!.map((part) => part.text).join('') === text]).toEqual([5, true])

  function subscribe() {
    return new Promise<Parameters<Watcher['frame']>[0]>((frame) => {
      state.watch('*', { frame, bufferedBytes: 0, ended: () => undefined })
    })
  }
})

test('a closed state no longer listens to the store', async () => {
  const { store, state, values, watch, pass } = await watched()
  state.close()
  const watcher = watch('a')
  await pass()
  await values.set('a', 1)
  expect([kinds(watcher), store.seq]).toEqual(['snapshot', 1])
})

test('a change is routed to the queries that it matches, until they are removed', () => {
  const router = new Router()
  const wheres = [
    { n: { in: [1, 2] } },
    { n: 2, m: 1 },
    { n: 2 },
    { n: { gt: 1 } },
    { n: { in: [] } },
  ]
  const views = wheres.map((where) => {
    const view = { pattern: 'a/*' } as View
    router.add(view, new Query({ where }, invalidRange))
    return view
  })
  const routed = (path: string, n: number) => {
    const found: number[] = []
    const entry = { path, created: 1n, updated: 0n, origin: '', data: `{"n":${n}}` }
    Array.from(router.byEntry(entry, (view) => found.push(views.indexOf(view))))
    return found.sort()
  }
  expect([routed('a/1', 1), routed('a/1', 2), routed('b/1', 2)]).toEqual([[0], [0, 2, 3], []])
  for (const at of [0, 0, 3]) router.delete(views[at]!)
  expect([routed('a/1', 1), routed('a/1', 2)]).toEqual([[], [2]])
})

test('the patterns that match a path are those that a test of each finds', async () => {
  const pathOf = (...names: string[]) =>
    fc.array(fc.constantFrom(...names), { minLength: 1, maxLength: 3 }).map((all) => all.join('/'))
  const items = fc.array(fc.record({ pattern: pathOf('a', 'ab', '*') }))
  const check = fc.property(items, items, pathOf('a', 'ab', 'b'), (kept, gone, path) => {
    const patterns = new Patterns()
    for (const item of [...gone, ...kept]) patterns.add(item)
    for (const item of gone) patterns.delete(item)
    const found = patterns.matching(path).map((item) => kept.indexOf(item))
    const matching = kept.flatMap(({ pattern }, at) => (matches(pattern, path) ? at : []))
    expect(found.sort()).toEqual(matching.sort())
  })
  await fc.assert(check, { numRuns: 1000 })
})

test('a job that throws rejects, and the next one runs', async () => {
  const backlog = new Backlog(new VirtualEnv())
  function* job(fails: boolean) {
    yield
    if (fails) throw new Error('mine')
    return 'done'
  }
  const results = await Promise.allSettled([backlog.run(job(true)), backlog.run(job(false))])
  expect(results).toMatchObject([{ reason: { message: 'mine' } }, { value: 'done' }])
})

test('a replay buffer has all its room again after it was cleared', () => {
  const buffer = new ReplayBuffer()
  const patch = { text: 'x'.repeat(10) }
  buffer.add('1', patch, 10)
  buffer.clear()
  buffer.add('2', patch, 10)
  expect(buffer.since('2', 10)).toEqual([patch])
})

test('live queries of one glob load one at a time, and one that fails holds up no other', async () => {
  const { store, watch, pass } = await watched()
  const loads: { resolve: (seq: number) => void; reject: (error: Error) => void }[] = []
  vi.spyOn(store, 'visit').mockImplementation(
    () => new Promise((resolve, reject) => loads.push({ resolve, reject })),
  )
  const query = (n: number) => watch('a/*', { where: { n } })
  const [first, second, gone] = [query(1), query(2), query(3)]
  gone.own.close()
  await pass(30_000)
  loads[0]!.reject(new Error('away'))
  await pass(1)
  query(4)
  await pass()
  expect(loads).toHaveLength(2)
  loads[1]!.resolve(0)
  await pass()
  expect([first.reason, kinds(second), loads.length]).toEqual(['failed', 'snapshot', 3])
})

test('a view that is dropped costs its filter no more calls', async () => {
  const read = vi.fn(() => undefined)
  const { values, watch, pass } = await watched({ filters: { '*/*': { read } } })
  watch('b/*')
  watch('a/*').own.close()
  await pass(30_000)
  await values.set('a/1', 1)
  expect(read).not.toHaveBeenCalled()
})

test.each([{}, { limit: 5 }])(
  'a view with %j ignores a deferred version, and a commit that it has read already',
  async (range) => {
    const read = vi.fn((_: string, entry: { data: unknown }) => entry)
    const { env, store, fill, take, watch, announce } = await watched({
      filters: { 'a/*': { read } },
    })
    await fill(1)
    const watcher = watch('a/*', range)
    await announce({})
    read.mockClear()
    await take('a/0', env.now() + 3_600_000_000_000n)
    expect(read).not.toHaveBeenCalled()
    await fill(2)
    const entry = store.readNow('a/0')!
    await announce({
      seq: 1,
      changes: [{ seq: 1, entry, before: entry, after: undefined, from: '' }],
    })
    expect(shown(watcher)).toContain('a/0')
  },
)

test('a long snapshot is built again if the patches meanwhile outgrow it', async () => {
  const env = new HurriedEnv()
  const { state, watch } = await watched({ env })
  const write = (name: string, fill = name) => state.set(name, `"${fill.repeat(300_000)}"`)
  for (const name of 'abcd') await write(name)
  const first = watch('*')
  await first.frames(1)
  await write('a', '0')
  vi.spyOn(env, 'setTimer').mockImplementationOnce((_delayMs, resume) => {
    void (async () => {
      for (const fill of '12345') await write('a', fill)
    })().then(resume)
    return () => undefined
  })
  const second = watch('*')
  await second.frames(1)
  expect([kinds(second), second.version]).toEqual(['snapshot', first.version])
})

test('a long snapshot that a write has overtaken is not given to later subscribers', async () => {
  const env = new HurriedEnv()
  const { state, watch } = await watched({ env })
  for (const name of 'abcd') await state.set(name, `"${name.repeat(300_000)}"`)
  await watch('*').frames(1)
  await state.set('e', '1')
  vi.spyOn(env, 'setTimer').mockImplementationOnce((_delayMs, resume) => {
    void state.set('f', '1').then(resume)
    return () => undefined
  })
  const overtaken = watch('*')
  await overtaken.frames(2)
  const later = watch('*')
  await later.frames(1)
  expect([kinds(overtaken), later.version]).toEqual(['snapshot,patch', overtaken.version])
})
