import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { storageOf } from '../../../src/client/offline/storage/open.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'
import type { PendingWrite } from '../../../src/client/writes.ts'
import { smallDisk } from '../../faults/small-disk.ts'
import { KEY } from './sealed.ts'
import { tablet } from './tablet.ts'

test('a read outlasts several closings of its storage, and fails if that stays closed', async () => {
  const engine = new MemoryEngine()
  const storage = new Storage(system, (begin) => begin(engine))
  const read = () => storage.read(['outbox'], ({ outbox }) => outbox.all())
  const closed = new DOMException('closed', 'InvalidStateError')
  const spy = vi.spyOn(engine, 'read')
  for (let n = 0; n < 3; n++) spy.mockRejectedValueOnce(closed)
  expect(await read()).toEqual([])
  spy.mockRejectedValue(closed)
  await expect(read()).rejects.toBe(closed)
})

/** A storage with one unsent write in its backup, after the announcement of an erase. */
async function announced() {
  let engine = new MemoryEngine()
  const storage = new Storage(system, (begin, onKeyMissing) => {
    onKeyMissing?.()
    return begin(engine)
  })
  await storage.open()
  storage.backup = [{ stamp: 1n, path: 'note' } as PendingWrite]
  storage.mayBeErased = true
  const wipe = () => {
    vi.spyOn(engine, 'change').mockRejectedValue(new DOMException('closed', 'InvalidStateError'))
    engine = new MemoryEngine()
  }
  const unsent = () => storage.change(['record', 'outbox'], ({ outbox }) => outbox.all())
  return { storage, wipe, unsent }
}

test('a storage that an announced erase did not affect restores its writes after a later wipe', async () => {
  const { wipe, unsent } = await announced()
  await unsent()
  wipe()
  expect(await unsent()).toMatchObject([{ path: 'note' }])
})

test('after an announced erase, a storage restores nothing, and opens for the next sign-in', async () => {
  const { storage, wipe, unsent } = await announced()
  wipe()
  await expect(unsent()).rejects.toMatchObject({ code: 'SKERRY_CLIENT_ERASED' })
  await storage.open()
  expect(await unsent()).toEqual([])
})

test('on a full disk, reads outlast any number of failed writes, which all report the lack of room', async (context) => {
  const directory = smallDisk(1) ?? context.skip('no file system can be mounted')
  const storage = storageOf(system, 'app', directory)
  onTestFinished(() => storage.close())
  const row = { key: 'large', text: 'l'.repeat(1 << 20) }
  const calls = Array.from({ length: 15 }, () => [
    expect(storage.change(['record'], async ({ records }) => records.put(row))).rejects.toThrow(
      'ENOSPC',
    ),
    expect(
      storage.read(['record'], ({ records }) => records.get(row.key)),
    ).resolves.toBeUndefined(),
  ])
  await Promise.all(calls.flat())
})

test.for([{ allUsers: false }, { allUsers: true }, { allUsers: true, encryption: KEY }])(
  'a client whose log was closed by a full disk does not undo an erase: %j',
  async ({ allUsers, ...options }, context) => {
    const directory = smallDisk(1) ?? context.skip('no file system can be mounted')
    const idle = await tablet({ directory, ...options }).start()
    await idle.set('note', 'secret')
    const erasing = await tablet({ directory, ...options }).start()
    await erasing.get('note')
    expect(() => writeFileSync(`${directory}/foreign`, Buffer.alloc(1 << 20))).toThrow('ENOSPC')
    await expect(erasing.set('large', 'l'.repeat(90_000))).rejects.toThrow('ENOSPC')
    rmSync(`${directory}/foreign`)
    await erasing.erase({ unsent: true, allUsers })
    await expect.poll(() => idle.sync.state.lastError?.code).toBe('SKERRY_CLIENT_ERASED')
    expect(readFileSync(`${directory}/skerry%20app.log`, 'utf8')).not.toContain('secret')
    await (await tablet({ directory }).start()).set('later', 1)
  },
)
