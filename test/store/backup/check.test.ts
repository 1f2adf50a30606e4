import { cp, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { checkData } from '../../../src/store/backup/check.ts'
import { openEngine } from '../../../src/store/sqlite.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { run } from '../../cli/command.ts'
import { directory } from '../../server/directory.ts'
import { databaseIn, distinctText, edit, flipBits } from '../../faults/files.ts'

let made: string

async function write(dir: string, paths: readonly number[], offset = 0): Promise<void> {
  const store = await LocalStore.open(await openEngine(dir), new VirtualEnv(1))
  for (const at of paths) {
    const data = JSON.stringify(distinctText(at + offset))
    await store.write([{ path: `stock/${at}`, decide: () => data }])
  }
  await store.close()
}

/** Entries, one of them overwritten. */
beforeAll(async () => {
  made = await mkdtemp(join(tmpdir(), 'skerry-check-'))
  await write(made, [...Array(40).keys()])
  await write(made, [7, 40, 41], 1000)
})

afterAll(() => rm(made, { recursive: true }))

async function copy(): Promise<string> {
  const dir = join(await directory(), 'data')
  await cp(made, dir, { recursive: true })
  return dir
}

async function contentOf(dir: string): Promise<[string, string][]> {
  const names = (await readdir(dir)).filter((name) => !name.endsWith('-shm')).sort()
  return Promise.all(names.map(async (name) => [name, await readFile(join(dir, name), 'latin1')]))
}

test('a check finds no faults in an intact directory, and leaves it unchanged', async () => {
  const dir = await copy()
  const before = await contentOf(dir)
  expect(await checkData(dir)).toEqual([])
  expect(await contentOf(dir)).toEqual(before)
})

test('a flipped bit is reported with the path of its entry', async () => {
  const dir = await copy()
  expect(await flipBits(dir, distinctText(3))).toBeGreaterThan(0)
  const [store, ...others] = await checkData(dir)
  expect(others).toEqual([])
  expect(store).toEqual({ part: 'store', files: [], paths: ['stock/3'], others: 0 })
})

test('a truncated database is reported, and left unchanged', async () => {
  const dir = await copy()
  await edit(databaseIn(dir), (bytes) => bytes.subarray(0, -8192))
  const before = await contentOf(dir)
  const [store] = await checkData(dir)
  expect(store!.files).toContainEqual(expect.stringMatching(/^data\.sqlite has only \d+ bytes$/))
  expect(await contentOf(dir)).toEqual(before)
})

test('writes that are missing at the end of the log are reported, and the log is left as it was', async () => {
  const dir = join(await directory(), 'data')
  const store = await LocalStore.open(await openEngine(made), new VirtualEnv(1))
  for (let at = 0; at < 5; at++) await store.write([{ path: 'late', decide: () => String(at) }])
  // As the end of the process leaves it.
  await expect.poll(() => readFile(join(made, 'data.mark'), 'latin1')).not.toBe('')
  await cp(made, dir, { recursive: true })
  await store.close()
  await edit(`${databaseIn(dir)}-wal`, (bytes) => bytes.subarray(0, -3000))
  const before = await contentOf(dir)
  const [found] = await checkData(dir)
  expect(found!.files).toEqual([
    expect.stringMatching(/^the log ends (a write|\d writes) too early$/),
  ])
  expect(await contentOf(dir)).toEqual(before)
})

test('a directory in use is refused', async () => {
  const dir = await copy()
  const engine = await openEngine(dir)
  await expect(checkData(dir)).rejects.toMatchObject({ code: 'SKERRY_DATA_DIR_IN_USE' })
  await engine.close()
})

test('skerry check says what is damaged and what to do, and exits with 1', async () => {
  const dir = await copy()
  await flipBits(dir, distinctText(3))
  const { code, stdout, stderr } = await run(['check', dir])
  expect({ code, stderr }).toEqual({ code: 1, stderr: '' })
  expect(stdout).toContain('store: the entry stock/3 is damaged\nWhat to do: ')
  await rm(databaseIn(dir))
  expect((await run(['check', dir])).stderr).toMatch(/^SKERRY_DATA_DIR_DAMAGED: /)
})
