import { expect, onTestFinished, test, vi } from 'vitest'
import { skerryError } from '../../../src/core/errors.ts'
import { Imports, PART_ENTRIES, WATCH_MS } from '../../../src/features/transfer/parts.ts'
import { version } from '../../../src/testing/store/scene.ts'
import { aroundCommits, sharedRedis, soon } from './scene.ts'

const { open } = sharedRedis()

const ENTRIES = Array.from({ length: 2 * PART_ENTRIES + 1 }, (_, at) => version(`a/${at}`, 1, '1'))

async function importing() {
  const server = await open()
  const { store, env } = server
  const imports = new Imports(store, env)
  onTestFinished(() => imports.close())
  await imports.resume()
  const stored = async () => [
    (await store.list('a/*')).entries.length,
    (await store.notes('import')).length,
  ]
  /** Lets the server check for abandoned imports, and waits until it has planned its next check. */
  const check = async () => {
    const timers = vi.spyOn(env, 'setTimer')
    env.advance(WATCH_MS)
    await expect.poll(() => timers.mock.calls.some(([ms]) => ms === WATCH_MS)).toBe(true)
    timers.mockRestore()
  }
  return { ...server, imports, stored, check }
}

test('a long import takes several commits, also at a server that does not lead', async () => {
  await open()
  const { imports, commits, stored } = await importing()
  expect(await imports.merge(ENTRIES, undefined)).toBe(ENTRIES.length)
  await soon(() => commits.map(({ changes }) => changes.length)).toEqual([2000, 2000, 1])
  expect(await stored()).toEqual([4001, 0])
})

test.each([
  [0, [0, 0], 0],
  [1, [0, 3], 4001],
  [2, [2000, 3], 4001],
  [5, [4000, 3], 4001],
])(
  'if a server ends after %d commits of an import, another has all or none of it',
  async (count, left, entries) => {
    const [ending, other] = [await importing(), await importing()]
    let sent = 0
    aroundCommits(ending.keyspace, (send) =>
      sent++ < count ? send() : Promise.reject(new Error('ended')),
    )
    await expect(ending.imports.merge(ENTRIES, undefined)).rejects.toThrow()
    await other.check()
    // The first check leaves an import to its own server.
    expect(await other.stored()).toEqual(left)
    await other.check()
    expect(await other.stored()).toEqual([entries, 0])
  },
)

test('a failed check for abandoned imports is reported, and the next one comes', async () => {
  const { store, env, check } = await importing()
  const notes = vi.spyOn(store, 'notes').mockRejectedValueOnce(new Error('broken'))
  await check()
  expect(() => env.advance(0)).toThrow('broken')
  notes.mockRejectedValueOnce(skerryError('REDIS_UNAVAILABLE', 'away'))
  await check()
  // This would throw if an absent Redis were reported too.
  await check()
  expect(notes).toHaveBeenCalledTimes(3)
})
