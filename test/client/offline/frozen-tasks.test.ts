import { expect, onTestFinished, test, vi } from 'vitest'
import { NO_TOKEN } from '../../../src/client/identity.ts'
import type { OfflineHost } from '../../../src/client/offline/host.ts'
import { Eraser } from '../../../src/client/offline/session/erase.ts'
import { moveReserved } from '../../../src/client/offline/session/reserved-work.ts'
import { Storages } from '../../../src/client/offline/session/storages.ts'
import { UserStorage } from '../../../src/client/offline/session/user-storage.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import type { Globals, Platform } from '../../../src/client/platform.ts'
import { system } from '../../../src/client/system.ts'
import { Quota } from './quota.ts'
import { sharedByTabs } from './rotation.ts'

/** Returns a function that opens a tab with a token, and with the user whom a node has named for it. */
function createBrowser() {
  const storage = sharedByTabs(new Quota(Infinity))
  return (key: string, holder?: string) => {
    const document = new EventTarget()
    const platform: Platform = { ...system, globals: { document } as unknown as Globals }
    const host = { platform, name: 's', storage } as OfflineHost
    const storages = new Storages(host, (write) => write())
    const opening = storages.select({ base: 's', key }, holder)
    return {
      opening,
      document,
      storages,
      erase: () => new Eraser(host, storages).erase(true, true),
      move: async () => moveReserved(host, storages, await opening, {}),
    }
  }
}

/** Ada has her own storage, and a spare one from her second token. */
async function createBrowserOfAda() {
  const open = createBrowser()
  await open('t1', 'ada').opening
  await open('t2').opening
  const ada = open('t2', 'ada')
  await ada.opening
  return { open, ada }
}

/** Freezes a page at the next call of a method, and lets other tabs work meanwhile. */
function freezeAt(
  document: EventTarget,
  [owner, method, when]: readonly [owner: object, method: string, when: 'before' | 'after'],
  meanwhile: () => Promise<unknown>,
) {
  const methods = owner as Record<string, (...given: unknown[]) => Promise<unknown>>
  const original = methods[method]!
  const spy = vi.spyOn(methods, method)
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementationOnce(async function (this: object, ...given) {
    const result = when === 'after' && (await original.apply(this, given))
    document.dispatchEvent(new Event('freeze'))
    await meanwhile()
    document.dispatchEvent(new Event('resume'))
    return when === 'after' ? result : original.apply(this, given)
  })
}

async function write({ opening }: { opening: Promise<UserStorage> }, path: string) {
  const { writes } = await opening
  await writes.append((record) => [record, { kind: 'set', path, data: 1, stamp: 1n }])
}

async function listUnsent({ opening }: { opening: Promise<UserStorage> }) {
  const { writes } = await (await opening).writes.outgoing()
  return writes.map(({ path }) => path)
}

test('a tab that is frozen amid a reuse leaves the storage to a user who has had it since', async () => {
  const { open } = await createBrowserOfAda()
  const bob = open('token of bob')
  freezeAt(bob.document, [UserStorage.prototype, 'reuse', 'after'], async () => {
    await write(open('t3'), 'of-ada')
    await open('t3', 'ada').opening
  })
  expect(await listUnsent(bob)).toEqual([])
  const ada = open('t3', 'ada')
  await ada.move()
  expect(await listUnsent(ada)).toEqual(['of-ada'])
})

const MOMENTS = [
  ['before it removes the rows', [UserStorage.prototype, 'erase', 'before']],
  ['before it changes the map', [Storages.prototype, 'unassign', 'before']],
] as const

test.for(MOMENTS)(
  "an erase that is frozen %s spares the next user's writes, and ends",
  async ([, moment]) => {
    const { open, ada } = await createBrowserOfAda()
    await write(ada, 'of-ada')
    freezeAt(ada.document, moment, async () => {
      await open('t3').opening
      await write(open('t3', 'bob'), 'of-bob')
    })
    await ada.erase()
    expect(await (await ada.opening).isEmpty()).toBe(true)
    const map = await ada.storages.readMap()
    expect(map).not.toHaveProperty('hada')
    expect(map).toHaveProperty('hbob', 's 2')
    expect(await listUnsent(open('token of sue', 'sue'))).toEqual([])
    expect(await listUnsent(open('t3', 'bob'))).toEqual(['of-bob'])
  },
)

test.for(MOMENTS)(
  'an erase by nobody that is frozen %s spares a user who has signed in since',
  async ([, moment]) => {
    const open = createBrowser()
    const guest = open(NO_TOKEN)
    await guest.opening
    freezeAt(guest.document, moment, async () => {
      await write(open(NO_TOKEN, 'bob'), 'of-bob')
      await (await open('jsue', 'sue').opening).lists.update(() => [['of-sue', []]])
    })
    await guest.erase()
    expect(await listUnsent(open(NO_TOKEN, 'bob'))).toEqual(['of-bob'])
    expect(await (await open('jsue', 'sue').opening).isEmpty()).toBe(false)
  },
)

test('an erase that is frozen near its end leaves a storage to the user who has returned to it', async () => {
  const open = createBrowser()
  const ada = open('jada', 'ada')
  await ada.opening
  freezeAt(ada.document, [Storages.prototype, 'unassign', 'before'], () =>
    write(open('jada', 'ada'), 'of-ada'),
  )
  await ada.erase()
  expect(await listUnsent(open('jbob', 'bob'))).toEqual([])
  expect(await listUnsent(open('jada', 'ada'))).toEqual(['of-ada'])
})

test('an erase that is frozen before its last step still leaves the device signed out', async () => {
  const open = createBrowser()
  const ada = open('jada', 'ada')
  await ada.opening
  freezeAt(ada.document, [Storage.prototype, 'changeShared', 'before'], async () => undefined)
  await ada.erase()
  const { opening, storages } = open(NO_TOKEN)
  expect(storages.isSignedOut((await opening).name)).toBe(true)
})

test("a move that is frozen copies nothing of the storage's next user", async () => {
  const open = createBrowser()
  await open('t1', 'ada').opening
  await write(open('t2'), 'of-ada')
  const ada = open('t2', 'ada')
  const { lists } = await ada.opening
  freezeAt(ada.document, [UserStorage.prototype, 'recycleInto', 'before'], async () => {
    await open('t3').opening
    const bob = await open('t3', 'bob').opening
    expect(bob.name).toBe('s 2')
    await bob.lists.update(() => [['of-bob', []]])
  })
  expect(await ada.move()).toEqual({ hasChanged: true, unmoved: [], files: [] })
  expect(await lists.read()).toBeUndefined()
  expect(await listUnsent(ada)).toEqual(['of-ada'])
})
