import { expect, onTestFinished, test } from 'vitest'
import { Awareness, outdatedTimeout } from 'y-protocols/awareness'
import * as Y from 'yjs'
import { type Client, presence } from '../../../src/client.ts'
import { SkerryProvider } from '../../../src/yjs.ts'
import { nodeWithUsers } from '../../features/presence/scene.ts'
import { attach, GLOB, open, PATH } from './editor.ts'

async function editor(client: Client) {
  const awareness = new Awareness(new Y.Doc())
  onTestFinished(() => awareness.destroy())
  let shown: unknown[] = []
  awareness.on('change', () => {
    shown = [...awareness.getStates()].flatMap(([id, state]) =>
      id === awareness.clientID ? [] : state,
    )
  })
  const opened = await open(client, { awareness, saveMs: 60_000 }, awareness.doc)
  return { ...opened, awareness, others: () => expect.poll(() => shown) }
}

test('a cursor waits for its text, moves on while its owner types, and goes with its provider', async () => {
  const { as } = await nodeWithUsers()
  const bobsClient = as('bob')
  const [ada, bob] = [await editor(as('ada')), await editor(bobsClient)]
  const room = presence(bobsClient, PATH)
  await bob.others().toEqual([{ principal: 'ada' }])
  const updates: Uint8Array[] = []
  ada.doc.on('update', (update) => updates.push(update))
  for (const cursor of [1, 2]) {
    ada.type('x')
    ada.awareness.setLocalState({ cursor, principal: 'cai' })
    await expect.poll(() => JSON.stringify(room.value)).toContain(`"cursor":${cursor}`)
  }
  await bob.others().toEqual([{ principal: 'ada' }])
  Y.applyUpdate(bob.doc, updates[0]!, bob.provider)
  await bob.others().toEqual([{ cursor: 1, principal: 'ada' }])
  await ada.provider.flush()
  await bob.others().toEqual([{ cursor: 2, principal: 'ada' }])
  expect(bob.awareness.meta.get(ada.doc.clientID)!.lastUpdated).toBeGreaterThan(
    Date.now() + outdatedTimeout,
  )

  await ada.provider.destroy()
  await bob.others().toEqual([])
  await ada.others().toEqual([])
})

test("other data in a document's room replaces no editor's state", async () => {
  const { as } = await nodeWithUsers()
  const [ada, bob] = [await editor(as('ada')), await editor(as('bob'))]
  await bob.others().toEqual([{ principal: 'ada' }])
  const cai = as('cai')
  const forged = [ada, bob].map(({ doc }) => ({ id: doc.clientID, clock: 0, state: { cursor: 9 } }))
  for (const data of [...forged, 0, 'text', [], { id: 5 }]) presence(cai, PATH, data)
  await bob.others().toEqual([{ principal: 'ada' }, { principal: 'cai' }])
  expect(bob.awareness.getLocalState()).toEqual({})
})

test('a reader is unseen without an error, and a filter that hides an editor is reported', async () => {
  const filters = { [GLOB.replace('*', 'bob')]: { write: () => undefined } }
  const { as } = await nodeWithUsers({ filters }, { guest: [{ verbs: ['read'] }] })
  const [guest, bob, ada] = [
    await editor(as('guest')),
    await editor(as('bob')),
    await editor(as('ada')),
  ]
  for (const { others } of [guest, bob]) await others().toEqual([{ principal: 'ada' }])
  expect([guest.errors, bob.errors]).toEqual([[], ['SKERRY_PRESENCE_FILTERED']])
  expect(() => attach(as('ada'), { awareness: ada.awareness })).toThrow(/awareness/)
})

test('editors find the awareness on the provider, and a subclass may declare its own', async () => {
  class Subclass extends SkerryProvider {
    readonly #own = new Awareness(this.doc)
    get awareness(): Awareness {
      return this.#own
    }
  }
  const client = (await nodeWithUsers()).as('ada')
  const subclassed = new Subclass(client, PATH, new Y.Doc())
  onTestFinished(() => subclassed.doc.destroy())
  expect(subclassed.awareness.doc).toBe(subclassed.doc)
  const { provider, awareness } = await editor(client)
  expect(Reflect.get(provider, 'awareness')).toBe(awareness)
})
