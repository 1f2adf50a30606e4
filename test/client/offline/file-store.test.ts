import { expect, test, vi } from 'vitest'
import { FileStore } from '../../../src/client/offline/files/file-store.ts'
import { copyUnreferenced, takeOver } from '../../../src/client/offline/session/takeover.ts'
import { type Engine, MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import type { FileRow } from '../../../src/client/offline/storage/schema.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'
import { photo } from '../../features/files/scene.ts'
import { Quota } from './quota.ts'

/** The files of the users of one device. */
function device() {
  const quota = new Quota(Infinity)
  const storageOf = (name: string) =>
    new Storage(system, async (begin) => begin(await quota.storage(name)))
  const bytes = { own: storageOf('own'), cache: storageOf('cache') }
  const userOf = (name: string) => {
    const storage = storageOf(name)
    return { storage, files: new FileStore(system, storage, bytes) }
  }
  const chunks = () => quota.rows.filter((row) => row.includes('"text":'))
  return { userOf, chunks }
}

/** The files of one user in two tabs, which share their engine. */
function twoTabs(): [FileStore, FileStore] {
  const open = (engine: Engine) => new Storage(system, (begin) => begin(engine))
  const bytes = { own: open(new MemoryEngine()), cache: open(new MemoryEngine()) }
  const rows = new MemoryEngine()
  return [new FileStore(system, open(rows), bytes), new FileStore(system, open(rows), bytes)]
}

test('the cached rows include a change that was queued ahead of their read', async () => {
  const [files] = twoTabs()
  const [first, second] = [photo(10), photo(20)]
  for (const { file, blob } of [first, second]) await files.cache(file, blob)
  await files.rowsAndClaims()
  await files.update([first.file.$file], () => ({ isUnsent: true }))
  const updating = files.update([second.file.$file], () => ({ isUnsent: true }))
  const [rows] = await files.rowsAndClaims()
  await updating
  expect(rows.map(({ isUnsent }) => isUnsent)).toEqual([true, true])
})

test("recycling removes delivered and fetched files, and none of another user's", async () => {
  const { userOf, chunks } = device()
  const [ada, bob] = [userOf('ada').files, userOf('bob').files]
  const [own, fetched] = [photo(10), photo(20)]
  await bob.cache(fetched.file, fetched.blob)
  const before = chunks()
  await ada.put(own.file, own.blob)
  await ada.cache(fetched.file, fetched.blob)
  expect(chunks()).toHaveLength(3)
  await ada.update([own.file.$file], () => ({ isUnsent: false }))
  await ada.eraseSpare()
  expect([chunks(), await ada.rows()]).toEqual([before, []])
})

test('recycling keeps the photos that another tab has added, or is adding', async () => {
  const { userOf } = device()
  const [recycling, { files }] = [userOf('ada').files, userOf('ada')]
  const [added, adding] = [photo(10), photo(20)]
  await files.put(added.file, added.blob)
  const chunk = adding.blob.slice()
  vi.spyOn(adding.blob, 'slice').mockReturnValue(chunk)
  const read = vi
    .spyOn(chunk, 'arrayBuffer')
    .mockImplementation(() => recycling.eraseSpare().then(() => adding.blob.arrayBuffer()))
  await files.put(adding.file, adding.blob)
  expect(read).toHaveBeenCalled()
  const kept = await Promise.all((await recycling.rows()).map((row) => recycling.read(row)))
  expect(kept.map(({ size }) => size).sort()).toEqual([10, 20])
})

test('an unsent file stays unsent, with its paths, if a download of the same bytes ends later', async () => {
  const { files } = device().userOf('ada')
  const { file, blob } = photo(10)
  await files.put(file, blob)
  await files.update([file.$file], () => ({ paths: ['checks/1'], isUnreferenced: false }))
  await files.cache(file, blob)
  await files.evictShare(1)
  const row = await files.row(file.$file)
  expect(row).toMatchObject({ isUnsent: true, paths: ['checks/1'] })
  expect((await files.read(row!)).size).toBe(10)
})

test('an eviction spares a file that another tab has made unsent since this one read its row', async () => {
  const [evicting, other] = twoTabs()
  const { file, blob } = photo(10)
  await evicting.cache(file, blob)
  await evicting.rowsAndClaims()
  await other.update([file.$file], () => ({ isUnsent: true, paths: ['checks/1'] }))
  expect(await evicting.evictShare(1)).toBe(false)
})

test.each(['evict', 'remove'])(
  '%s spares a file that was put anew since it was chosen',
  async (how) => {
    const { files } = device().userOf('ada')
    const { file, blob } = photo(10)
    await files.cache(file, blob)
    const chosen = await files.rows()
    await files.put(file, blob)
    await (how === 'evict' ? files.evict(chosen) : files.remove(chosen[0]!))
    const row = await files.row(file.$file)
    expect([row?.isUnsent, (await files.read(row!)).size]).toEqual([true, 10])
  },
)

test('a takeover moves unsent files, and copies one whose write is still to come', async () => {
  const { userOf } = device()
  const [ada, bob] = [userOf('ada'), userOf('bob')]
  const [written, fresh, fetched] = [photo(10), photo(20), photo(30)]
  for (const { file, blob } of [written, fresh]) await ada.files.put(file, blob)
  await ada.files.cache(fetched.file, fetched.blob)
  await ada.files.update([written.file.$file], () => ({
    paths: ['checks/1'],
    isUnreferenced: false,
  }))
  await takeOver(ada.storage, bob.storage, {
    platform: system,
    author: 'ada',
    taker: 'bob',
    isDevice: false,
  })
  await copyUnreferenced(ada.files, bob.files)
  const sizesIn = async (files: FileStore) =>
    (await files.rows()).map(({ file }) => file.size).sort()
  expect([await sizesIn(ada.files), await sizesIn(bob.files)]).toEqual([
    [20, 30],
    [10, 20],
  ])
  await bob.files.purge(await bob.files.rows())
  expect((await ada.files.read((await ada.files.row(fresh.file.$file))!)).size).toBe(20)
})

test('a fetched file whose reference was copied is evicted last', async () => {
  const { files } = device().userOf('ada')
  for (const { file, blob } of [photo(10), photo(10)]) await files.cache(file, blob)
  const [{ file }] = (await files.rows()) as [FileRow]
  await files.update([file.$file], () => ({ paths: ['checks/1'] }))
  await files.evictShare(0.5)
  expect(await files.rows()).toMatchObject([{ file }])
})

test.each([0, 1])(
  'an eviction before chunk %i of a download leaves no bytes unknown, even if that tab then dies',
  async (before) => {
    const { userOf, chunks } = device()
    const [dying, other] = [userOf('ada').files, userOf('ada').files]
    const { file, blob } = photo(600_000)
    await new Promise<void>((died) => {
      const die = () => new Promise<never>(() => died())
      const chunk = new Blob(['bytes'])
      let reads = 0
      vi.spyOn(blob, 'slice').mockReturnValue(chunk)
      vi.spyOn(chunk, 'arrayBuffer').mockImplementation(async () => {
        if (reads > before) return die()
        if (reads++ === before) await other.evictShare(1)
        return new ArrayBuffer(1)
      })
      vi.spyOn(dying, 'evict').mockImplementation(die)
      void dying.cache(file, blob)
    })
    await other.evictShare(1)
    expect([chunks(), await other.rows()]).toEqual([[], []])
  },
)
