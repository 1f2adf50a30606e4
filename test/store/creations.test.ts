import { expect, test } from 'vitest'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const open = () => LocalStore.open(new MemoryEngine(), new VirtualEnv(1))

const put = (path: string, data: string | null = '1') => ({ path, decide: () => data })

async function pathsOf(store: LocalStore, glob: string, range = {}): Promise<string[]> {
  const paths: string[] = []
  for await (const { path } of store.creations.entries(glob, range)) paths.push(path)
  return paths
}

test('a glob is listed in creation order, in either direction and within a time range', async () => {
  const store = await open()
  for (const path of ['a/z', 'a/m', 'a/b', 'a/b/c', 'b/a', 'top', 'a/gone']) {
    await store.write([put(path)])
  }
  await store.write([put('a/z', '2'), put('a/gone', null)])
  expect(await pathsOf(store, 'a/*')).toEqual(['a/z', 'a/m', 'a/b'])
  expect(await pathsOf(store, 'a/*', { reverse: true })).toEqual(['a/b', 'a/m', 'a/z'])
  expect(await pathsOf(store, '*')).toEqual(['top'])
  const { created } = (await store.read('a/m'))!
  expect(await pathsOf(store, 'a/*', { from: created })).toEqual(['a/m', 'a/b'])
  expect(await pathsOf(store, 'a/*', { to: created })).toEqual(['a/z', 'a/m'])
  await store.close()
})

test('a listing in creation order is a snapshot, unaffected by concurrent writes', async () => {
  const store = await open()
  await store.write([put('a/1'), put('a/2'), put('a/3')])
  const found: string[] = []
  for await (const { path, data } of store.creations.entries('a/*')) {
    found.push(`${path}=${data}`)
    if (found.length === 1) await store.write([put('a/2', null), put('a/4'), put('a/3', '2')])
    if (found.length === 2) await store.write([put('a/3', null)])
  }
  expect(found).toEqual(['a/1=1', 'a/2=1', 'a/3=1'])
  await store.close()
})
