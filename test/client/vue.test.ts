import { resolveObjectURL } from 'node:buffer'
import { expect, expectTypeOf, test, vi } from 'vitest'
import { createSSRApp, effectScope, h, nextTick, ref, shallowRef } from 'vue'
import { renderToString } from 'vue/server-renderer'
import type { FileReference, TypedClient, TypedEntry } from '../../src/client.ts'
import { useFile, useSync, useWatch } from '../../src/vue.ts'
import { stored } from '../features/files/scene.ts'
import { runningNode } from '../server/running.ts'
import { connected } from './connected.ts'
import { entry, scriptedClient, snapshot } from './scripted.ts'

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
