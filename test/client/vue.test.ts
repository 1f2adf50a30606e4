import { resolveObjectURL } from 'node:buffer'
import { expect, expectTypeOf, test, vi } from 'vitest'
import {
  type Component,
  createRenderer,
  createSSRApp,
  effectScope,
  h,
  nextTick,
  onMounted,
  ref,
  shallowRef,
} from 'vue'
import { renderToString } from 'vue/server-renderer'
import type { FileReference, TypedClient, TypedEntry } from '../../src/client.ts'
import { useFile, useSync, useWatch } from '../../src/vue.ts'
import { stored } from '../features/files/scene.ts'
import { runningNode } from '../server/running.ts'
import { connected } from './connected.ts'
import { entry, pass, scriptedClient, snapshot } from './scripted.ts'

test('useWatch follows its options, has one watch for equal ones, and closes it with its scope', async () => {
  const { client, socket } = await scriptedClient()
  const [scope, size] = [effectScope(), ref(1)]
  const { value, live, failure, online } = scope.run(() => ({
    ...useWatch(shallowRef(client), 'a/*', () => ({ limit: Math.ceil(size.value) })),
    online: useSync(client).online,
  }))!
  expect([value.value, online.value]).toEqual([undefined, false])
  await socket().greet()
  await socket().say(1, snapshot([entry('a/1', 1)]))
  expect([value.value, live.value, online.value]).toMatchObject([[{ data: 1 }], true, true])
  for (size.value of [0.5, 2]) await nextTick()
  expect([value.value, socket().all('watch').length]).toEqual([undefined, 2])
  await socket().say(2, { error: { code: 'SKERRY_FORBIDDEN', status: 403, message: '' } })
  expect(failure.value).toMatchObject({ status: 403 })
  scope.stop()
  await pass()
  expect(socket().all('unwatch')).toMatchObject([{ id: 1 }, { id: 2 }])
})

test('useFile gives the address of the current file, and frees each', async () => {
  const node = await runningNode()
  const [first, second] = [await stored(node, 'a', 1), await stored(node, 'b', 2)]
  const [scope, shown] = [effectScope(), ref<[string, FileReference]>(['a', first])]
  const client = connected(node.url)
  const { url } = scope.run(() =>
    useFile(
      client,
      () => shown.value[0],
      () => shown.value[1],
    ),
  )!
  const size = () => resolveObjectURL(url.value ?? '')?.size
  await expect.poll(size).toBe(1)
  const before = url.value!
  shown.value = ['b', second]
  await expect.poll(size).toBe(2)
  scope.stop()
  expect([resolveObjectURL(before), size()]).toEqual([undefined, undefined])
})

/** Mounts a component without a page. */
function mount(component: Component): void {
  const operations = new Proxy({}, { get: () => () => ({}) })
  createRenderer(operations as never)
    .createApp(component)
    .mount({})
}

test.each([
  ['setup', (use: () => void) => ({ setup: () => (use(), () => null) })],
  ['onMounted', (use: () => void) => ({ setup: () => (onMounted(use), () => null) })],
  ['a render function', (use: () => void) => ({ render: () => (use(), null) })],
])('a shared store that is first used in %s loads', async (_, componentWith) => {
  const { client, socket } = await scriptedClient()
  await socket().greet()
  let list: { value: unknown } | undefined
  mount(componentWith(() => (list ??= effectScope(true).run(() => useWatch(client, 'a/*').value))))
  await pass()
  await socket().say(1, snapshot([entry('a/1', 1)]))
  expect(list?.value).toMatchObject([{ data: 1 }])
})

test.each(['an undefined condition', 'a getter that throws', 'no client', 'erase()'])(
  "the last user's list is cleared at a sign-out by %s",
  async (how) => {
    const { client, socket } = await scriptedClient()
    await socket().greet()
    const session = shallowRef<{ client?: typeof client; user?: { name?: string } }>({
      client,
      user: { name: 'ada' },
    })
    const options = () => ({ where: { user: session.value.user!.name! } })
    const { value, live, failure } = effectScope().run(() =>
      useWatch(() => session.value.client, 'a/*', options),
    )!
    await socket().say(1, snapshot([entry('a/1', 1)]))
    expect(value.value).toHaveLength(1)
    const signedIn = session.value
    if (how === 'erase()') await client.erase()
    else if (how === 'no client') session.value = { user: { name: 'ada' } }
    else session.value = how === 'a getter that throws' ? { client } : { client, user: {} }
    await nextTick()
    expect([value.value, live.value]).toEqual([undefined, false])
    if (how === 'erase()') return
    expect(failure.value?.code).toBe(
      how === 'no client' ? undefined : 'SKERRY_CLIENT_OPTION_INVALID',
    )
    expect(socket().all('unwatch')).toHaveLength(1)
    session.value = signedIn
    await nextTick()
    expect([failure.value, socket().all('watch').length]).toEqual([undefined, 2])
  },
)

test("a watch drops the last user's list when the client connects as somebody else", async () => {
  const { client, socket } = await scriptedClient()
  await socket().greet({ principal: 'ada' })
  const { value } = effectScope().run(() => useWatch(client, 'a/*'))!
  await socket().say(1, snapshot([entry('a/1', 1)]))
  for (const [principal, length] of [
    ['ada', 1],
    ['bob', undefined],
  ] as const) {
    await socket().end()
    await pass(1000)
    await socket().greet({ principal })
    expect(value.value?.length).toBe(length)
  }
})

test('useSync has a ref for each field that the state gains later', async () => {
  const { client } = await scriptedClient()
  const scope = effectScope()
  const refs = scope.run(() => useSync(client))!
  const later = { encrypted: true, kept: {}, roles: ['editor'], setAside: 2 }
  client.sync.change(later)
  for (const [name, value] of Object.entries(later))
    expect(refs).toHaveProperty([name, 'value'], value)
  scope.stop()
})

test('a server renders the empty state, and opens no watch', async () => {
  const client = connected((await runningNode()).url)
  const watch = vi.spyOn(client, 'watch')
  const app = createSSRApp({
    setup() {
      const [{ complete }, { online }] = [useWatch(client, 'a/*'), useSync(client)]
      return () => h('p', `${complete.value} ${online.value}`)
    },
  })
  expect(await renderToString(app)).toBe('<p>false false</p>')
  expect(watch).not.toHaveBeenCalled()
})

export function types(client: TypedClient<{ 'stops/*': { late: boolean } }>, id: string): void {
  type Stop = TypedEntry<{ late: boolean }>
  const late = useWatch(client, 'stops/*', () => ({ where: { late: true } })).value.value
  expectTypeOf(late).toEqualTypeOf<readonly Stop[] | undefined>()
  const one = useWatch(client, () => `stops/${id}` as const).value.value
  expectTypeOf(one).toEqualTypeOf<Stop | null | undefined>()
  // @ts-expect-error a typo in the path
  useWatch(client, 'stop/*')
}

test('keepPreviousValue bridges a change of options, but not of the client', async () => {
  const node = await runningNode()
  for (const n of [1, 2]) await node.state.set(`a/${n}`, { n })
  const [client, n, scope] = [shallowRef(connected(node.url)), ref(1), effectScope()]
  const { value, complete, unavailable } = scope.run(() =>
    useWatch(client, 'a/*', () => ({ where: { n: n.value }, keepPreviousValue: true })),
  )!
  const shown = () => [value.value?.[0]?.path, complete.value, unavailable?.value]
  await expect.poll(shown).toEqual(['a/1', true, undefined])
  n.value = 2
  await nextTick()
  expect(shown()).toEqual(['a/1', false, undefined])
  await expect.poll(shown).toEqual(['a/2', true, undefined])
  client.value = connected('127.0.0.1:1')
  await nextTick()
  expect(shown()).toEqual([undefined, false, undefined])
  await expect.poll(shown).toEqual([undefined, false, true])
  scope.stop()
})

test('keepPreviousValue closes both of its watches with its scope', async () => {
  const { client, socket } = await scriptedClient()
  await socket().greet()
  const [limit, scope] = [ref(1), effectScope()]
  scope.run(() => useWatch(client, 'a/*', () => ({ limit: limit.value, keepPreviousValue: true })))
  await socket().say(1, snapshot([]))
  limit.value = 2
  await pass()
  scope.stop()
  await pass()
  expect(socket().all('unwatch')).toMatchObject([{ id: 2 }, { id: 1 }])
})
