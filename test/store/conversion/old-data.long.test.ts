import { ClassicLevel } from 'classic-level'
import { fstatSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { type FileHandle, open, readdir, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { expect, onTestFinished, test, vi } from 'vitest'
import { pack } from '../../../src/core/codec.ts'
import { holdsData } from '../../../src/store/backup/directory.ts'
import { isOldData } from '../../../src/store/sqlite/building.ts'
import { withChecksum } from '../../../src/store/disk/checksum.ts'
import { allOf } from '../../../src/store/engine.ts'
import { itemOf } from '../../../src/store/items.ts'
import { versionKey } from '../../../src/store/layout.ts'
import { salvage } from '../../../src/store/sqlite/salvage.ts'
import { openEngine } from '../../../src/store/sqlite.ts'
import { version } from '../suite/scene.ts'
import { distinctText, edit, flipAt } from '../../faults/files.ts'
import { laterDirectory } from '../../released/directory.ts'
import { directory } from '../../server/directory.ts'
import { opened, pathsIn } from '../sqlite-faults.ts'

type Item = readonly [key: string, value: Uint8Array]

const entry = itemOf({ entry: version('a', 1, '1'), seq: 1, from: '' })
const summed = ([key, value]: Item): Item => [key, withChecksum(key, value, crc32)]
const broken = (key: string): Item => [key, withChecksum('other', pack(1), crc32)]

async function levelWith(...items: Item[]): Promise<string> {
  const dir = await directory()
  const level = new ClassicLevel<string, Uint8Array>(dir, { valueEncoding: 'view' })
  await level.batch(items.map(([key, value]) => ({ type: 'put', key, value })))
  await level.close()
  return dir
}

test.each<[string, Item[], { paths?: string[]; keys?: string[]; damaged?: string[] }]>([
  ['a store that has lost its metadata', [summed(entry)], { paths: ['a'] }],
  [
    'a store without checksums',
    [entry, [versionKey('b'), pack('junk')], ['mclock', pack(1)]],
    { paths: ['a'], keys: ['mclock'], damaged: [versionKey('b')] },
  ],
  [
    'a store with indexes',
    [
      summed(entry),
      broken('h1'),
      ...['a', 'h', 'i', 's', 't', 'mchangelog', 'mcreations', 'n'].map((key): Item => [
        key,
        pack(1),
      ]),
    ],
    { paths: ['a'], keys: ['n'] },
  ],
  [
    'an event log without checksums',
    [['events/1', pack(1)], broken('hint/1'), ['shortfall/1', pack(1)]],
    { keys: ['events/1', 'shortfall/1'], damaged: ['hint/1'] },
  ],
  ['an event log without events', [summed(['interval', pack(1)])], { keys: ['interval'] }],
])('%s is recognised and converted', async (_, items, expected) => {
  const { engine, damaged } = await opened(await levelWith(...items))
  const paths = await pathsIn(engine)
  const keys = (await allOf(engine.scan({ from: '', to: '~' }))).map(([key]) => key)
  expect({ paths, keys, damaged }).toEqual({ paths: [], keys: [], damaged: [], ...expected })
})

test('old data is not converted while an earlier release has it open, or beside a new database', async () => {
  const dir = await levelWith(summed(entry))
  const level = new ClassicLevel(dir)
  await level.open()
  await expect(openEngine(dir)).rejects.toMatchObject({ code: 'SKERRY_DATA_DIR_IN_USE' })
  await level.close()
  await writeFile(join(dir, 'data.sqlite'), '')
  await expect(openEngine(dir)).rejects.toThrow('move one of them away')
})

test('a refused conversion leaves no files of its own behind', async () => {
  const dir = await levelWith(summed(entry))
  const converting = () => {
    throw new Error('stopped')
  }
  await expect(openEngine(dir, { converting })).rejects.toThrow('stopped')
  expect(await readdir(dir)).not.toContain('restoring')
  expect(await pathsIn((await opened(dir)).engine)).toEqual(['a'])
})

const cutLog = (dir: string) => truncate(join(dir, '000006.log'), 3000)
const breakBlock = (dir: string) =>
  edit(join(dir, '000005.ldb'), (bytes) => flipAt(bytes.fill(255, 0, 9), 9))

test.each([
  ['the end of the log', [cutLog], false],
  ['a block of a table', [breakBlock], true],
  ['both', [cutLog, breakBlock], true],
])('a loss of %s says whether old records may be missing', async (_, faults, isOfAnyAge) => {
  const dir = await laterDirectory()
  for (const fault of faults) await fault(dir)
  const { engine, losses } = await opened(dir)
  expect(losses.map((loss) => [loss.why.split('; ').length, loss.isOfAnyAge])).toEqual([
    [faults.length, isOfAnyAge],
  ])
  expect((await pathsIn(engine)).length).toBeGreaterThan(50)
})

test.each([
  ['CURRENT', true, false],
  ['MANIFEST-000001', true, false],
  ['MANIFEST-000011', true, true],
  ['data.mark', true, false],
  ['000005.sst', false, true],
  ['metadata.log', false, false],
])(
  'a file named %s indicates data: %s, and data of an earlier release: %s',
  async (name, isData, isOld) => {
    const dir = await directory()
    await writeFile(join(dir, name), '')
    expect([await holdsData(dir), isOldData(name)]).toEqual([isData, isOld])
  },
)

/** Lists each fsync below `dir` as the name of the file, and what `state` says at that moment. */
async function recordSyncs(dir: string, state: () => string): Promise<string[]> {
  const handle = await open(dir)
  await handle.close()
  const syncs: string[] = []
  const spy = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: FileHandle) {
    const { ino } = fstatSync(this.fd)
    const names = ['.', ...readdirSync(dir, { recursive: true, encoding: 'utf8' })]
    syncs.push(`${names.find((name) => statSync(join(dir, name)).ino === ino)} ${state()}`)
    return Promise.resolve()
  })
  return syncs
}

test('a conversion syncs its files before its commit, and the directory before the old files go', async () => {
  const dir = await levelWith(summed(entry))
  const syncs = await recordSyncs(dir, () => {
    if (readFileSync(join(dir, 'CURRENT'), 'utf8').startsWith('MANIFEST')) return 'building'
    return readdirSync(dir).includes('LOG') ? 'committed' : 'moved'
  })
  await opened(dir)
  // The syncs before these are those of any new directory.
  expect(syncs.slice(-8)).toEqual([
    ...['CURRENT', 'data.lock', 'data.mark', 'data.sqlite'].map(
      (name) => `restoring/${name} building`,
    ),
    ...['restoring building', '. building', '. committed', '. moved'],
  ])
})

test('a salvage syncs its copy, and the directory after each rename', async () => {
  const dir = await levelWith(summed(entry))
  await (await openEngine(dir)).close()
  const names = () => readdirSync(dir).filter((name) => /sqlite|salvaged|damaged/.test(name))
  const syncs = await recordSyncs(dir, () => names().join())
  await salvage(dir)
  expect(syncs).toEqual([
    'data.salvaged data.salvaged,data.sqlite',
    '. data.damaged,data.salvaged',
    '. data.damaged,data.sqlite',
  ])
})

test('records before and behind a damaged block are each converted once', async () => {
  const items = Array.from({ length: 1500 }, (_, n) =>
    summed([`events/${1000 + n}`, pack(distinctText(n))]),
  )
  const dir = await levelWith(...items)
  // Opening moves the log into a table.
  const level = new ClassicLevel(dir)
  await level.open()
  await level.close()
  const table = (await readdir(dir)).find((name) => name.endsWith('.ldb'))!
  await edit(join(dir, table), (bytes) => {
    const from = Math.floor(bytes.length * 0.75)
    return bytes.fill(255, from, from + 5000)
  })
  let copied = 0
  const engine = await openEngine(dir, { converting: (records) => (copied = records) })
  onTestFinished(() => engine.close())
  const keys = (await allOf(engine.scan({ from: '', to: '~' }))).map(([key]) => key)
  expect([keys[0], keys.at(-1), keys.length]).toEqual(['events/1000', 'events/2499', copied])
  expect(copied).toBeGreaterThan(1300)
})
