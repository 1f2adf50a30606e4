import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client/client.ts'
import type { Engine, OpenEngine } from '../../../src/client/offline/storage/engine.ts'
import { system } from '../../../src/client/system.ts'
import { Deferred } from '../../../src/core/deferred.ts'
import { LastingEngine } from './lasting.ts'
import { KEY } from './sealed.ts'
import { NOWHERE } from './tablet.ts'

/** Leaves an unsent write with a photo in the plain storage of a new device. */
async function preparePlainDevice() {
  const engines = new Map<string, LastingEngine>()
  const storage: OpenEngine = async (name) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const plain = new Client(NOWHERE, { offline: 'app', WebSocket, storage })
  const photo = await plain.files.put(new Blob(['crack']))
  await plain.set('notes/1', { photo })
  await plain.close()
  return { offline: 'app', WebSocket, storage, encryption: KEY }
}

type Options = Awaited<ReturnType<typeof preparePlainDevice>>

/** Opens a tab that is frozen before its transaction with this number. Undefined if its conversion ends earlier. */
async function openAndFreeze(options: Options, freezeAt: number) {
  const document = new EventTarget()
  const frozen = new Deferred<boolean>()
  const resumed = new Deferred<void>()
  let transactions = 0
  let isConverting = false
  const pass = async (): Promise<void> => {
    if (isConverting && ++transactions === freezeAt) {
      document.dispatchEvent(new Event('freeze'))
      frozen.resolve(true)
    }
    if (transactions >= freezeAt) await resumed.promise
  }
  const storage: OpenEngine = async (name) => {
    const engine = await options.storage(name)
    return {
      lasts: true,
      read: (names, run) => pass().then(() => engine.read(names, run)),
      change: (names, run) => pass().then(() => engine.change(names, run)),
      close: () => undefined,
    } satisfies Engine
  }
  const request = async (name: string, _options: object, run: () => Promise<unknown>) => {
    if (!name.endsWith('conversion')) return run()
    isConverting = true
    await run()
    isConverting = false
    frozen.resolve(false)
  }
  const globals = { document, navigator: { locks: { request } } } as never
  const client = new Client(NOWHERE, { ...options, storage }, { ...system, globals })
  const notes = listNotes(client)
  const resume = () => {
    document.dispatchEvent(new Event('resume'))
    resumed.resolve()
    return notes
  }
  if (await frozen.promise) return { resume }
  await notes
  return undefined
}

/** Resolves to the paths of the notes and the number of unsent writes and files, or to an error's code. Closes the client. */
async function listNotes(client: Client) {
  try {
    const notes = await client.list('notes/*')
    const { pending, files } = client.sync.state
    return { notes: notes.length, pending, files: files.unsent }
  } catch (error) {
    return (error as { code?: string }).code
  } finally {
    await client.close()
  }
}

test.each([
  ['keeps the unsent work once', false],
  ['brings back nothing that the other has erased', true],
])(
  'a tab that is frozen at any step of a conversion, which another ends, %s',
  async (_, erases) => {
    const expected = erases ? 'SKERRY_OFFLINE' : { notes: 1, pending: 1, files: 1 }
    let freezeAt = 1
    for (; ; freezeAt++) {
      const options = await preparePlainDevice()
      const behind = await openAndFreeze(options, freezeAt)
      if (behind === undefined) break
      const front = new Client(NOWHERE, options)
      await (erases ? front.erase({ unsent: true }) : listNotes(front))
      expect(await behind.resume(), `step ${freezeAt}`).toEqual(expected)
      expect(await listNotes(new Client(NOWHERE, options)), `later, step ${freezeAt}`).toEqual(
        expected,
      )
    }
    expect(freezeAt).toBeGreaterThan(20)
  },
)
