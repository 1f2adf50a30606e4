import { expect, test, vi } from 'vitest'
import { Watcher } from '../../src/sim/watcher.ts'
import type { CancelTimer } from '../../src/core/env.ts'
import { entryJson } from '../../src/core/entry.ts'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { ManualEnv } from './manual-env.ts'

/** An environment in which whatever can be interrupted is, to do something else. */
class BusyEnv extends ManualEnv {
  #ms = 0
  /** The number of turns that others had. */
  turns = 0
  onTurn: (turn: number) => unknown = () => undefined

  override monotonicMs(): number {
    return (this.#ms += 100)
  }

  override setTimer(delayMs: number, callback: () => void): CancelTimer {
    if (delayMs > 0) return super.setTimer(delayMs, callback)
    const timer = setImmediate(() => {
      this.onTurn(++this.turns)
      callback()
    })
    return () => clearImmediate(timer)
  }
}

const ENTRIES = 4000

/** A state with a list of four megabytes. */
async function long() {
  const env = new BusyEnv()
  const store = await LocalStore.open(new MemoryEngine(), env)
  const state = new State({ store, env })
  const data = JSON.stringify('x'.repeat(1000))
  const writes = Array.from({ length: ENTRIES }, (_, n) => ({
    path: `s/${n % 4}/${n}`,
    decide: () => data,
  }))
  await store.write(writes)
  env.turns = 0
  return { env, state }
}

async function listed(state: State, glob: string): Promise<unknown> {
  return JSON.parse(`[${(await state.list(glob)).map(entryJson).join(',')}]`)
}

test('building a long list does not block writes, and their changes are sent after it', async () => {
  const { env, state } = await long()
  const writes: Promise<unknown>[] = []
  env.onTurn = (turn) => {
    if (turn % 4 === 0) writes.push(state.set(`s/new/${turn}`, `${turn}`))
    if (turn % 4 === 2) writes.push(state.delete(`s/${turn % 4}/${turn}`))
  }
  const watcher = new Watcher()
  state.watch('s/*/*', watcher)
  await watcher.frames(2)
  expect(env.turns).toBeGreaterThan(20)
  env.onTurn = () => undefined
  await Promise.all(writes)
  expect(watcher.texts[0]).toContain('"snapshot":true')
  expect(watcher.texts.slice(1).every((text) => text.includes('"snapshot":false'))).toBe(true)
  expect(watcher.copy).toEqual(await listed(state, 's/*/*'))
})

test('a long list is rebuilt if most of it is deleted meanwhile', async () => {
  const { env, state } = await long()
  const deletes: Promise<unknown>[] = []
  env.onTurn = (turn) => {
    // Once while its entries are put in order, and once while they become text.
    if (turn === 2) deletes.push(state.delete('s/1/*'))
    if (turn === 26) deletes.push(state.delete('s/2/*'))
  }
  const watcher = new Watcher()
  state.watch('s/*/*', watcher)
  await watcher.frames(1)
  await Promise.all(deletes)
  expect(deletes).toHaveLength(2)
  expect(watcher.copy).toEqual(await listed(state, 's/*/*'))
})

test('a long list that is emptied while it is built arrives as an empty list', async () => {
  const { env, state } = await long()
  const [first, second] = [new Watcher(), new Watcher()]
  state.watch('s/*/*', first)
  await first.frames(1)
  // A change discards the snapshot that the first watcher got.
  await state.set('s/0/new', '1')
  vi.spyOn(env, 'setTimer').mockImplementationOnce((_delayMs, resume) => {
    void Promise.all([0, 1, 2, 3].map((n) => state.delete(`s/${n}/*`))).then(resume)
    return () => undefined
  })
  state.watch('s/*/*', second)
  await second.frames(1)
  expect(JSON.parse(second.texts[0]!)).toMatchObject({ snapshot: true, data: [] })
})

test('a subscriber that joins while a long list is built shares it, and one that leaves gets nothing', async () => {
  const { env, state } = await long()
  const first = new Watcher()
  const second = new Watcher()
  const gone = new Watcher()
  state.watch('s/*/*', first)
  const leaving = state.watch('s/*/*', gone)
  env.onTurn = (turn) => {
    if (turn !== 20) return
    state.watch('s/*/*', second)
    leaving.close()
  }
  await Promise.all([first.frames(1), second.frames(1)])
  expect(second.texts).toEqual(first.texts)
  expect(gone.texts).toEqual([])
})

test('a reader of a long list does not fall behind by its length alone', async () => {
  const { state } = await long()
  const watcher = new Watcher()
  // What it was sent waits in its buffer.
  Object.defineProperty(watcher, 'bufferedBytes', {
    get: () => watcher.texts.reduce((bytes, text) => bytes + text.length, 0),
  })
  state.watch('s/*/*', watcher)
  await watcher.frames(1)
  await state.set('s/1/1', '"new"')
  expect(watcher.texts).toHaveLength(2)
  await state.set('s/2/2', JSON.stringify('x'.repeat(1024 * 1024)))
  await state.set('s/3/3', '"late"')
  expect(watcher.texts).toHaveLength(3)
  expect(state.collapses).toBe(1)
})
