import { effect, ref } from 'vue'
import { derived, get } from 'svelte/store'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type Client, type Entry, keyValueStorage } from '../../../src/client.ts'
import { diskEngine } from '../../../src/client/offline/storage/disk.ts'
import { deviceStorageSuite } from '../../../src/testing.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { dataOf, tablet } from './tablet.ts'

function mapStorage() {
  const maps = new Map<string, Map<string, string>>()
  return (name: string) => {
    const map = maps.get(name) ?? maps.set(name, new Map()).get(name)!
    return keyValueStorage({
      load: async () => map,
      save: async (changes) =>
        changes.forEach((value, key) => (value === null ? map.delete(key) : map.set(key, value))),
    })
  }
}

describe('a file', () => {
  const directories: Record<string, string> = {}
  deviceStorageSuite({
    test,
    storage: (name) => diskEngine((directories[name] ??= scratchDir()), name),
  })
})

describe('a map of texts', () => deviceStorageSuite({ test, storage: mapStorage() }))

test('the storage test suite detects a storage that loses data', async () => {
  const runs: Promise<void>[] = []
  deviceStorageSuite({
    test: (_, body) => runs.push(body()),
    storage: (name) => mapStorage()(name),
  })
  await expect(Promise.all(runs)).rejects.toThrow('expected')
})

test('a client keeps entries and writes in a storage of its own', async () => {
  const [node, device] = [await runningNode(), tablet({ storage: mapStorage(), keep: ['a/*'] })]
  await node.state.set('a/1', 1)
  await device.visit(node)
  await (await device.start()).set('a/2', 2)
  const client = await device.start(undefined, { directory: scratchDir() })
  expect(dataOf(await client.list('a/*'))).toEqual({ 1: 1, 2: 2 })
})

test("a client works inside Vue's ref, and takes reactive data", async () => {
  const client = ref<Client>()
  client.value = await tablet().visit(await runningNode())
  const jobs = ref<readonly Entry[]>([])
  const page = ref({
    sync: client.value.sync,
    watch: client.value.watch('a/*', (all) => (jobs.value = all)),
  })
  let rendered = {}
  effect(() => (rendered = dataOf(jobs.value)))
  await client.value.set('a/1', ref({ tags: ['x'] }).value)
  await expect.poll(() => page.value.watch.live && page.value.sync.state.online).toBe(true)
  expect(rendered).toEqual({ 1: { tags: ['x'] } })
})

test('watches are Svelte stores', async () => {
  const client = await tablet().start()
  const title = derived(
    [client.watch('a/*'), client.sync.watch()],
    ([all, { pending }]) => `${all?.length} jobs, ${pending} to send`,
  )
  onTestFinished(title.subscribe(() => undefined))
  expect(get(title)).toBe('undefined jobs, 0 to send')
  await client.set('a/1', 1)
  expect(get(title)).toBe('1 jobs, 1 to send')
})
