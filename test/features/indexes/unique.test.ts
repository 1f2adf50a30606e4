import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../../src/index.ts'
import { Indexes } from '../../../src/features/indexes/indexes.ts'
import { State } from '../../../src/state/state.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { failure, runningNode } from '../../server/running.ts'
import { diskPlace, memoryPlace } from '../../store/places.ts'

const unique = { 'users/*': ['email'] }
const TAKEN = { code: 'SKERRY_VALUE_TAKEN', status: 409 }
const set = (name: string, email: unknown) =>
  ({ op: 'set', path: `users/${name}`, data: { email } }) as const

test.for(['memory', 'SQLite'])(
  'only one of several concurrent writers gets a unique value, on %s',
  async (kind) => {
    const place = await (kind === 'SQLite' ? diskPlace() : memoryPlace())
    const env = new VirtualEnv()
    const store = await place.open(env, {})
    onTestFinished(async () => {
      await store.close()
      await place.remove()
    })
    await store.write([{ path: 'users/old', decide: () => '{"email":0.0}' }])
    // The first writers come while the index is built.
    const state = new State({ store, env, indexes: new Indexes({ store, env, unique }) })
    const writer = async (_: unknown, n: number) => {
      for (let email = 0; email < 20; email++) {
        const data = JSON.stringify({ email })
        const written =
          n % 2 === 0 ? state.push('users/*', data) : state.set(`users/${n}-${email}`, data)
        await written.catch((error: unknown) => expect(error).toMatchObject(TAKEN))
      }
    }
    await Promise.all(Array.from({ length: 8 }, writer))
    const { count, groups } = await state.count('users/*', { groupBy: 'email' })
    expect([count, groups!.length]).toEqual([20, 20])
  },
)

test('each way to write refuses a taken value, and does not say who has it', async () => {
  const { url, state } = await runningNode({ unique, history: { 'users/*': 3 } })
  const { version } = await state.set('users/bob', { email: 'a' })
  await state.batch([set('bob', 'b'), set('ada', 'a')])
  const [online, offline] = [connected(url), connected(url, { offline: true })]
  await untilOnline(offline)
  for (const door of [state, online, offline]) {
    await expect(door.set('users/eve', { email: 'a' })).rejects.toMatchObject(TAKEN)
    await expect(door.push('users/*', { email: 'a' })).rejects.toThrow(/^(?!.*ada).*email/)
    await expect(door.patch('users/bob', { email: 'a' })).rejects.toMatchObject(TAKEN)
    await expect(door.batch([set('c', 'new'), set('d', 'new')])).rejects.toMatchObject(TAKEN)
  }
  await expect(state.restore('users/bob', version)).rejects.toMatchObject(TAKEN)
  expect(
    await failure(await fetch(`${url}/users/eve`, { method: 'POST', body: '{"email":"\\u0061"}' })),
  ).toEqual(TAKEN)
  expect(await state.keys()).toEqual(['users/ada', 'users/bob'])
})

test('a unique value is free after a delete or a refused batch, and null is exempt', async () => {
  const { state } = await runningNode({ unique })
  await state.batch([
    set('a', 'a'),
    set('b', null),
    set('c', null),
    set('d', undefined),
    set('e', undefined),
  ])
  await state.set('guests/a', { email: 'a' })
  await state.batch([{ op: 'delete', path: 'users/a' }, set('f', 'a')])
  const batches = [
    [set('g', 'g'), set('h', 'a')],
    [set('i', 'g'), set('j', 'j')],
  ]
  await expect(state.batch(batches[0]!)).rejects.toMatchObject({ ...TAKEN, item: 1 })
  // Concurrent batches share a commit, in either order.
  const results = await Promise.allSettled(batches.map((writes) => state.batch(writes)))
  expect(results).toMatchObject([{ reason: TAKEN }, { status: 'fulfilled' }])
  await state.batch(Array.from({ length: 600 }, (_, n) => set(`${n}`, n)))
  await state.delete('users/*')
  await state.set('users/k', { email: 599 })
})

test('duplicate unique values from two disconnected nodes are both kept, and reported until one changes', async () => {
  const office = await runningNode({ unique })
  await office.state.set('users/ada', { email: 'a' })
  const data = scratchDir()
  const apart = await createServer({ data, unique: { 'users/*': 'email' } })
  await apart.state.set('users/eve', { email: 'a' })
  await apart.close()
  const shop = await runningNode({ memory: false, data, unique, leader: office.url })
  const reported = () => [office, shop].flatMap((node) => node.status().indexes[0]!.duplicates)
  const duplicate = { member: 'email', paths: ['users/ada', 'users/eve'] }
  await expect.poll(reported).toEqual([duplicate, duplicate])
  const { verdictOf } = await import('../../../src/features/status/verdict.ts')
  expect(verdictOf(office.status(), String).items.map(({ says }) => says)).toContain(
    'users/* has 1 duplicate value: users/ada and users/eve have the same email.',
  )
  await shop.state.patch('users/eve', { name: 'Eve' })
  await shop.state.patch('users/eve', { email: 'e' })
  await expect.poll(reported).toEqual([])
})

test('no new unique value is accepted while its index is unavailable', async () => {
  const env = new VirtualEnv()
  const store = await (await memoryPlace()).open(env, {})
  const state = new State({ store, env, indexes: new Indexes({ store, env, unique, maxBytes: 1 }) })
  await state.set('users/a', '{"email":"a"}')
  await expect(state.set('users/b', '{"email":"a"}')).rejects.toMatchObject({
    code: 'SKERRY_INDEX_UNAVAILABLE',
  })
})

test('a large delete by glob frees its values for the later writes of its batch', async () => {
  const env = new VirtualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { deletesPerStep: 2 })
  const state = new State({ store, env, indexes: new Indexes({ store, env, unique }) })
  const write = (name: string, email: number) =>
    ({ op: 'set', path: `users/${name}`, data: `{"email":${email}}` }) as const
  const all = { op: 'delete', path: 'users/*' } as const
  const fill = () => state.batch([0, 1, 2, 3].map((email) => write(`${email}`, email)))
  await fill()
  await expect(state.batch([write('new', 1), all])).rejects.toMatchObject(TAKEN)
  expect(await state.batch([all, write('new', 1)])).toMatchObject([{ deleted: 4 }, {}])
  await state.delete('users/new')
  await fill()
  env.advance(1000)
  const stamp = store.time()
  env.advance(1000)
  await state.batch([write('3', 3)])
  const offline = (client: string, email: number) =>
    state.deliver(client.repeat(32), [
      [
        { kind: 'delete', path: 'users/*', data: '', stamp },
        { kind: 'set', path: 'users/new', data: `{"email":${email}}`, stamp: stamp + 1n },
      ],
    ])
  // The delete spares the entry that was written after it.
  expect(await offline('a', 3)).toMatchObject([TAKEN])
  expect(await offline('b', 2)).toEqual(['partly'])
  expect(await state.keys()).toEqual(['users/3', 'users/new'])
})

const inFolder = { 'firms/*/assets/*': ['tag:folder'] }

test('a value with :folder is unique among the entries of each folder, also after a restart', async () => {
  const options = { data: scratchDir(), memory: false, unique: inFolder }
  const first = await createServer(options)
  onTestFinished(() => first.close())
  const asset = (firm: string, id: number, tag: unknown) =>
    ({ op: 'set', path: `firms/${firm}/assets/${id}`, data: { tag } }) as const
  await first.state.batch([asset('a', 1, 7), asset('b', 1, 7), asset('a', 2, '7')])
  await first.state.batch([asset('a', 3, ''), asset('a', 4, ''), asset('a', 1, 7)])
  const twice = first.state.batch([asset('c', 1, 7), asset('c', 2, 7)])
  await expect(twice).rejects.toMatchObject(TAKEN)
  await first.close()
  const { state } = await runningNode(options)
  await expect(state.batch([asset('b', 2, 7)])).rejects.toThrow(
    "'firms/b/assets/*' has the same value in the unique field 'tag'",
  )
  await state.batch([asset('b', 1, 8), asset('b', 2, 7)])
  expect(await state.count('firms/*/assets/*', { where: { tag: 7 } })).toMatchObject({ count: 2 })
})

test('the status lists the duplicates within a folder that a link has brought, and no others', async () => {
  const office = await runningNode()
  for (const id of ['a/assets/1', 'a/assets/2', 'b/assets/1'])
    await office.state.set(`firms/${id}`, { tag: 7 })
  const shop = await runningNode({ leader: office.url, unique: inFolder })
  const readIndex = () => shop.status().indexes[0]
  await expect.poll(readIndex).toMatchObject({
    entries: 3,
    duplicates: [{ member: 'tag', paths: ['firms/a/assets/1', 'firms/a/assets/2'] }],
  })
  await shop.state.patch('firms/a/assets/2', { note: 'can still be edited' })
})

test.each([{ index: inFolder }, { unique: { 'assets/*': ['$created:folder'] } }])(
  ':folder is refused in %j',
  (options) =>
    expect(runningNode(options)).rejects.toMatchObject({ code: 'SKERRY_OPTION_INVALID' }),
)
