import fs from 'node:fs'
import { open, readdir } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { FolderVolume } from '../../src/store/folder-volume.ts'
import { salvage } from '../../src/store/sqlite/salvage.ts'
import { PAGE_BYTES } from '../../src/store/sqlite/schema.ts'
import { version } from './suite/scene.ts'
import { directory } from '../server/directory.ts'
import { opened, pathsIn } from './sqlite-faults.ts'

const ENTRIES = 60
const failure = (code: string) => Object.assign(new Error(code), { code })

/** Makes a closed database, and finds the offset of a page with entries. */
async function filled(): Promise<{ dir: string; page: number }> {
  const dir = await directory()
  const { engine } = await opened(dir)
  await engine.write(
    Array.from({ length: ENTRIES }, (_, n) => {
      const entry = version(`a/${n}`, n + 1, `"entry ${n} ${'x'.repeat(500)}"`)
      return { path: entry.path, held: { entry, seq: n + 1, from: '' }, old: undefined }
    }),
  )
  await engine.close()
  const at = fs.readFileSync(join(dir, 'data.sqlite')).indexOf('entry 30 ')
  return { dir, page: at - (at % PAGE_BYTES) }
}

/** Salvages while reads at some offsets fail. */
async function salvageWhile(dir: string, fails: (at: unknown) => boolean): Promise<void> {
  const { readSync } = fs
  const spy = vi.spyOn(fs, 'readSync').mockImplementation((...given: unknown[]) => {
    if (typeof given[4] === 'number' && fails(given[4])) throw failure('EIO')
    return Reflect.apply(readSync, fs, given) as number
  })
  syncBuiltinESMExports()
  await salvage(dir).finally(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

const countIn = async (dir: string) => (await pathsIn((await opened(dir)).engine)).length

test('a salvage copies all rows though every other read fails', async () => {
  const { dir } = await filled()
  let reads = 0
  await salvageWhile(dir, () => reads++ % 2 === 0)
  expect(await countIn(dir)).toBe(ENTRIES)
})

test.each(['ends', 'goes on'])(
  'a salvage replaces nothing if an outage of the disk begins during it and %s',
  async (outage) => {
    const { dir, page } = await filled()
    let failed = 0
    await expect(
      salvageWhile(dir, (at) => {
        if (at === page || failed > 0) failed++
        return failed > 0 && (outage === 'goes on' || failed < 10)
      }),
    ).rejects.toThrow("reads of 'data.sqlite' fail at times")
    expect((await readdir(dir)).filter((name) => /damaged|new|salvaged/.test(name))).toEqual([])
    expect(await countIn(dir)).toBe(ENTRIES)
  },
)

test('a salvage skips a page that stays unreadable, and keeps the others', async () => {
  const { dir, page } = await filled()
  await salvageWhile(dir, (at) => at === page)
  expect(await countIn(dir)).toSatisfy((count: number) => count < ENTRIES && count >= ENTRIES - 8)
})

test.each([
  ['EIO', 'SKERRY_FILE_FAILED'],
  ['ENOSPC', 'SKERRY_FILES_FULL'],
])('bytes of a file whose sync fails with %s have to be sent again', async (cause, code) => {
  const dir = await directory()
  const [volume, file] = [new FolderVolume(dir), 'a'.repeat(64)]
  const part = `${file}.part`
  await volume.append(part, 0, Uint8Array.of(1))
  const handle = await open(join(dir, 'files', part))
  await handle.close()
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'sync')
  sync.mockRejectedValue(failure(cause))
  onTestFinished(() => sync.mockRestore())

  await expect(volume.finish(part, file)).rejects.toMatchObject({ code })
  expect(await readdir(join(dir, 'files'))).toEqual([])
  // A large file is synced on its way too.
  await expect(volume.append(part, 0, new Uint8Array(2 ** 22))).rejects.toMatchObject({ code })
  expect(await readdir(join(dir, 'files'))).toEqual([])
})
