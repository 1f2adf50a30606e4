import { anonymous } from 'better-auth/plugins/anonymous'
import { expect, test } from 'vitest'
import { moveGuest } from '../../../src/better-auth.ts'
import type { ServerOptions, StateEntry } from '../../../src/index.ts'
import { type App, signUp, startApp, Visitor } from './scene.ts'

const PATHS = ['users/{sub}', 'trips/*/drafts/{sub}']

const hidePin = (_path: string, entry: StateEntry) => ({
  ...entry,
  data: { of: (entry.data as { of?: string }).of ?? '' },
})

/** Starts an app with Ada's account, and a guest in her browser. */
async function startWithGuest(server?: ServerOptions, afterMove?: () => Promise<unknown>) {
  const plugin = anonymous({
    async onLinkAccount(link) {
      await moveGuest(app.node, link, PATHS)
      await afterMove?.()
    },
  })
  const app: App = await startApp({ plugins: [plugin] }, server)
  const user = await signUp(app, 'ada')
  const guest = new Visitor(app, 'ada')
  await guest.must('sign-in/anonymous', {})
  await guest.fetchToken()
  const link = { anonymousUser: { user: { id: guest.id } }, newUser: { user: { id: user.id } } }
  async function signIn() {
    expect(await guest.tryPassword()).toBe(200)
    await expect.poll(() => app.node.status()).toMatchObject({ accounts: { pendingDeletions: 0 } })
  }
  /** Lists what is stored, with `U` and `G` for the ids. */
  async function stored() {
    const { entries } = await app.node.store.list('**')
    const named = (path: string) => path.replace(user.id, 'U').replace(guest.id, 'G')
    return Object.fromEntries(entries.map(({ path, data }) => [named(path), data]))
  }
  function send({ token }: Visitor, target: string, body?: string) {
    const headers = { authorization: `Bearer ${token}` }
    return fetch(`${app.url}/${target}`, { headers, ...(body && { method: 'POST', body }) })
  }
  return { node: app.node, app, user, guest, link, signIn, stored, send }
}

test('the move keeps every digit, the creation times, calls and unique values', async () => {
  let runs = 0
  const run = () => {
    runs++
    return []
  }
  const { node, user, guest, signIn, stored } = await startWithGuest({
    actions: { 'users/*/calls/*': { run } },
    unique: { 'users/*/profile': ['handle'] },
  })
  const exact = '{"n":12345678901234567890,"f":1.10}'
  const { text } = node.state
  const { created } = await text.set(`users/${guest.id}`, exact)
  await text.set(`users/${guest.id}/calls/1`, '{}')
  await text.set(`users/${guest.id}/profile`, '{"handle":"ada"}')
  await text.set(`trips/north/drafts/${guest.id}/a/b`, '1')
  await signIn()
  expect(await stored()).toEqual({
    'users/U': exact,
    'users/U/calls/1': '{}',
    'users/U/profile': '{"handle":"ada"}',
    'trips/north/drafts/U/a/b': '1',
  })
  expect([runs, (await text.get(`users/${user.id}`))?.created]).toEqual([1, created])
  await expect(text.set('users/bob/profile', '{"handle":"ada"}')).rejects.toMatchObject({
    code: 'SKERRY_VALUE_TAKEN',
  })
})

test("the user's entries stay, hidden fields stay hidden, and a repeat changes nothing", async () => {
  const read = hidePin
  const addInitial = (_path: string, entry: StateEntry) => ({
    ...entry,
    data: { ...(entry.data as object), initial: 'A' },
  })
  const { node, user, guest, link, stored } = await startWithGuest({
    filters: {
      'users/*/card': { read },
      'users/*/wallet': { read },
      'users/*/name': { read: addInitial },
    },
  })
  await node.state.set(`users/${user.id}/card`, { of: 'user', pin: 1 })
  await node.state.set(`users/${guest.id}/card`, { of: 'guest', pin: 2 })
  await node.state.set(`users/${guest.id}/wallet`, { pin: 3 })
  await node.state.set(`users/${user.id}/name`, { first: 'user' })
  await node.state.set(`users/${guest.id}/name`, { first: 'guest' })
  for (const { id } of [user, guest]) await node.state.set(`users/${id}/theme`, 'dark')
  for (let run = 0; run < 2; run++) {
    await moveGuest(node, link, PATHS)
    expect(await stored()).toEqual({
      'users/U/card': '{"of":"user","pin":1}',
      'users/G/card': '{"of":"guest","pin":2}',
      'users/U/G/name': '{"first":"guest"}',
      'users/U/name': '{"first":"user"}',
      'users/U/wallet': '{"pin":3}',
      'users/U/theme': '"dark"',
    })
  }
})

test("the guest's deletion waits for an entry with hidden fields that has no place", async () => {
  const { node, user, guest, stored } = await startWithGuest({
    filters: { 'users/*/card': { read: hidePin } },
  })
  await node.state.set(`users/${user.id}/card`, { pin: 1 })
  await node.state.set(`users/${guest.id}/card`, { pin: 2 })
  expect(await guest.tryPassword()).toBe(200)
  await expect
    .poll(() => JSON.stringify(node.status()))
    .toContain('still has the data of deleted users')
  expect(await stored()).toEqual({ 'users/U/card': '{"pin":1}', 'users/G/card': '{"pin":2}' })
})

test('a move that fails changes nothing', async () => {
  const { node, guest, link, stored } = await startWithGuest()
  for (const name of ['a', 'b', 'c']) await node.state.set(`users/${guest.id}/${name}`, name)
  const before = await stored()
  node.store.guardWrites(({ data }) => {
    if (data === '"b"') throw new Error('no room')
  })
  await expect(moveGuest(node, link, PATHS)).rejects.toThrow('no room')
  for (const path of ['users', 'users/{sub}/*', 'users/x{sub}'])
    await expect(moveGuest(node, link, [path])).rejects.toThrow('{sub}')
  expect(await stored()).toEqual(before)
})

test("a write between the move and the guest's deletion follows", async () => {
  const scene = await startWithGuest({}, async (): Promise<void> => {
    expect(await scene.guest.write()).toBe(200)
  })
  await scene.signIn()
  expect(await scene.stored()).toEqual({ 'users/U/note': '{}' })
})

test("the guest's files move, but none of which they know only the hash", async () => {
  const { app, user, guest, signIn, send } = await startWithGuest()
  const bob = await signUp(app, 'bob')
  const upload = async (owner: Visitor, text: string) => {
    const reference = await (await send(owner, '_skerry/files', text)).text()
    await send(owner, `users/${owner.id}/photo`, reference)
    return reference
  }
  await send(guest, `users/${guest.id}/copy`, await upload(bob, 'of Bob'))
  await upload(guest, 'of the guest')
  await signIn()
  const download = (name: string) => send(user, `_skerry/files/users/${user.id}/${name}`)
  expect(await (await download('photo')).text()).toBe('of the guest')
  expect((await download('copy')).status).toBe(503)
})
