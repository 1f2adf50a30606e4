import { open, readdir, readFile, writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { diskEngine } from '../../../src/client/offline/storage/disk.ts'
import { FileStore } from '../../../src/client/offline/files/file-store.ts'
import { type Engine, MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import type { FileReference } from '../../../src/core/file.ts'
import { scratchDir } from '../../cli/command.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { system } from '../../../src/client/system.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { SavedEntries } from '../../../src/client/offline/replica/saved-entries.ts'
import { NOWHERE } from './tablet.ts'

const ALL = [{ verbs: ['read', 'write'] }]

/** The texts that a user leaves on a device. The name is in paths, data, the photo and the map of storages. */
const tracesOf = (name: string) => [name, btoa(name.repeat(3))]

/** A node, and a device on which each user stores an entry and a photo. */
async function device() {
  const node = await runningNode({ tokenFile: await tokenFileOf({ adalind: ALL, bobette: ALL }) })
  const [{ url }, directory] = [node, scratchDir()]
  const client = (name: string) =>
    connected(url, {
      offline: true,
      directory,
      token: `${name}-0123456789abcdef`,
      keep: [`${name}/*`],
    })
  async function signIn(name: string) {
    const user = client(name)
    await user.sync.caughtUp()
    const photo = await user.files.put(new Blob([name.repeat(30)]))
    await user.set(`${name}/1`, { note: `of ${name}`, photo })
    await user.sync.caughtUp()
    await expect.poll(() => user.sync.state.files.unsent).toBe(0)
    return { user, photo }
  }
  async function found(name: string): Promise<string[]> {
    const files = (await readdir(directory)).filter((file) => !file.endsWith('.lock'))
    const texts = await Promise.all(files.map((file) => readFile(`${directory}/${file}`, 'utf8')))
    return tracesOf(name).filter((trace) => texts.join().includes(trace))
  }
  return { node, directory, client, signIn, found }
}

test.each([
  ['adalind', 'bobette'],
  ['bobette', 'adalind'],
])('erase leaves nothing of %s in the files, and all of %s', async (leaving, staying) => {
  const { node, client, signIn, found } = await device()
  const photos = new Map<string, Awaited<ReturnType<typeof signIn>>['photo']>()
  for (const name of ['adalind', 'bobette']) {
    const { user, photo } = await signIn(name)
    photos.set(name, photo)
    await user.close()
  }
  expect(await found(leaving)).toEqual(tracesOf(leaving))
  const user = client(leaving)
  await user.sync.caughtUp()
  await user.erase()
  expect(await found(leaving)).toEqual([])
  await node.close()
  const other = client(staying)
  expect((await other.get(`${staying}/1`))?.data).toMatchObject({ note: `of ${staying}` })
  const photo = await other.files.get(`${staying}/1`, photos.get(staying)!)
  expect(await photo.text()).toBe(staying.repeat(30))
})

test('erase refuses to drop a write that is still being stored', async () => {
  const client = connected(NOWHERE, { offline: true, directory: scratchDir() })
  await expect
    .poll(() => client.sync.state)
    .toMatchObject({ ready: true, lastError: { status: 503 } })
  const written = client.set('sales/1', 1)
  await expect(client.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  expect(await written).toMatchObject({ outcome: 'pending' })
})

test.each(['abandon', 'eraseBytes'] as const)(
  'erase keeps a sale and its photo that another tab stores during %s',
  async (step) => {
    const options = { offline: true, directory: scratchDir() }
    const [leaving, selling] = [connected(NOWHERE, options), connected(NOWHERE, options)]
    const spy = vi.spyOn(FileStore.prototype, step).mockImplementationOnce(async () => {
      await selling.set('sales/1', await selling.files.put(new Blob(['photo'])))
    })
    onTestFinished(() => spy.mockRestore())
    await expect(leaving.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
    await selling.close()
    const next = connected(NOWHERE, options)
    const sale = await next.get<FileReference>('sales/1')
    expect(await (await next.files.get('sales/1', sale!.data)).text()).toBe('photo')
  },
)

test.each([false, true])(
  'erase needs no room, and removes the copies of a damaged log (unsent: %s)',
  async (unsent) => {
    const { node, directory, signIn, found } = await device()
    const { user, photo } = await signIn('adalind')
    if (unsent) {
      await node.close()
      await user.set('adalind/2', photo)
    }
    const log = (await readdir(directory)).find((name) => /^(?!.*bytes).*log$/.test(name))!
    for (const copy of ['damaged-1', 'new'])
      await writeFile(`${directory}/${log}.${copy}`, 'adalind')
    const file = await open(`${directory}/${log}`)
    const append = vi.spyOn(Object.getPrototypeOf(file) as typeof file, 'appendFile')
    await file.close()
    onTestFinished(() => append.mockRestore())
    append.mockImplementation((text) =>
      text === '' ? Promise.resolve() : Promise.reject(new Error('ENOSPC')),
    )
    await user.erase({ unsent })
    expect(await found('adalind')).toEqual([])
  },
)

test('erase closes a second tab, which then shows and saves nothing', async () => {
  const { node, client, signIn, found } = await device()
  const { user } = await signIn('adalind')
  const second = client('adalind')
  const watch = second.watch('adalind/*')
  await second.sync.caughtUp()
  await user.erase()
  await node.state.set('adalind/2', 'news')
  await expect.poll(() => second.sync.state.lastError?.code).toBe('SKERRY_CLIENT_ERASED')
  await expect(second.set('adalind/3', 1)).rejects.toMatchObject({ code: 'SKERRY_CLIENT_CLOSED' })
  await second.close()
  expect([watch.value, await found('adalind')]).toEqual([undefined, []])
})

test('a tab that has not been notified of an erase stores nothing, also once the next user is there', async () => {
  const engine = new MemoryEngine()
  const [first, second] = [1, 2].map(() => new Storage(system, (begin) => begin(engine))) as [
    Storage,
    Storage,
  ]
  await Promise.all([first.open(), second.open()])
  const save = () =>
    new SavedEntries(second).save([], async ({ blocks }) =>
      blocks.put({ pattern: 'secret', lines: '[]' }),
    )
  const change = engine.change.bind(engine)
  // The erase comes between the check and the save.
  vi.spyOn(engine, 'change').mockImplementationOnce(async (...given) => {
    const result = await change(...given)
    await first.erase()
    return result
  })
  await expect(save()).rejects.toMatchObject({ code: 'SKERRY_CLIENT_ERASED' })
  await first.open()
  const write = () =>
    new OutboxStore(second).append((record) => [record, { kind: 'set', path: 'a', stamp: 1n }])
  for (const step of [save, write])
    await expect(step()).rejects.toMatchObject({ code: 'SKERRY_CLIENT_ERASED' })
  expect([
    await new SavedEntries(first).rows(),
    (await new OutboxStore(first).outgoing()).writes,
  ]).toEqual([[], []])
})

test('a purge without room for a copy brings no deleted row back, and loses no other', async () => {
  const directory = scratchDir()
  const change = (engine: Engine, puts: string[], deletes: string[] = []) =>
    engine.change(['record'], async ({ record }) => {
      for (const key of puts) record.put({ key })
      for (const key of deletes) record.delete(key)
    })
  const engine = await diskEngine(directory, 'till')
  await change(engine, ['secret'])
  await change(engine, ['stays', 'deleted', 'purged'])
  await change(engine, [], ['deleted'])
  const rename = vi.spyOn(process.getBuiltinModule('node:fs').promises, 'rename')
  onTestFinished(() => rename.mockRestore())
  rename.mockRejectedValue(new Error('ENOSPC'))
  await engine.purge!(['record'], async ({ record }) =>
    ['secret', 'purged'].forEach((key) => record.delete(key)),
  )
  await change(engine, ['later'])
  engine.close()
  const again = await diskEngine(directory, 'till')
  onTestFinished(() => again.close())
  expect(await again.read(['record'], ({ record }) => record.all())).toEqual([
    { key: 'later' },
    { key: 'stays' },
  ])
  expect(await readFile(`${directory}/till.log`, 'utf8')).not.toContain('secret')
})
