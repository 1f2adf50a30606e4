import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { timestampOrigin } from '../../../src/core/merge/entries.ts'
import type { Entry } from '../../../src/client.ts'
import { Cutter } from '../../browser/cutter.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { scene, cutOff, delivered, laterThan } from './offline-scene.ts'

function dataOf(entries: readonly Entry[] | undefined): Record<string, unknown> | undefined {
  return entries && Object.fromEntries(entries.map(({ path, data }) => [path, data]))
}

test('offline writes are visible at once, and are delivered in order with their own timestamps', async () => {
  const here = await scene()
  const { server, client } = here
  await client.set('box/a', { n: 1 })
  const watch = client.watch('box/*')
  await expect.poll(() => dataOf(watch.value)).toEqual({ 'box/a': { n: 1 } })
  await cutOff(here)
  const patched = await client.patch('box/a', { m: 2 })
  expect(patched.outcome).toBe('pending')
  const { path } = await client.push('box/*', 'pushed')
  await client.set('box/b', 1)
  await client.delete('box/b')
  expect(dataOf(watch.value)).toEqual({ 'box/a': { n: 1, m: 2 }, [path]: 'pushed' })
  expect(watch.value!.map(({ pending }) => pending)).toEqual([true, true])
  expect(client.sync.state.pending).toBe(4)
  const shown = watch.value!.map(({ created, updated }) => [created, updated])
  await delivered(here)
  const stored = await server.state.text.list('box/*')
  expect(stored.map(({ created, updated }) => [created, updated])).toEqual(shown)
  await expect.poll(() => watch.value?.some(({ pending }) => pending)).toBe(false)
  expect(dataOf(watch.value)).toEqual({ 'box/a': { n: 1, m: 2 }, [path]: 'pushed' })
  expect(stored.every((entry) => /^client\.[0-9a-f]{32}$/.test(timestampOrigin(entry)))).toBe(true)
})

test('a delete by glob removes only entries older than the delete', async () => {
  const here = await scene()
  const { server, client } = here
  await client.set('box/old', 1)
  await cutOff(here)
  await client.set('box/own', 1)
  await client.delete('box/*')
  await client.set('box/after', 1)
  await laterThan(await client.get('box/after'))
  await server.state.text.set('box/newer', '1')
  await delivered(here)
  const paths = (await server.state.text.list('box/*')).map(({ path }) => path)
  expect(paths.sort()).toEqual(['box/after', 'box/newer'])
})

test('a refused write leaves the outbox with its error, and blocks no other write', async () => {
  const here = await scene()
  const { client } = here
  await cutOff(here)
  await client.set('bad//path', 1)
  await client.set('good', 2)
  await delivered(here)
  expect((await client.get('good'))?.data).toBe(2)
  const { refused, lastError } = client.sync.state
  expect(refused.length).toBeGreaterThan(0)
  expect(refused[0]).toMatchObject({
    write: { kind: 'set', path: 'bad//path', data: 1 },
    error: { code: 'SKERRY_PATH_INVALID', status: 400 },
  })
  expect(lastError?.code).toBe('SKERRY_PATH_INVALID')
  await client.sync.dismiss('**', 'refused')
  expect(client.sync.state.refused).toEqual([])
  await expect(client.set('bad//path', 1)).rejects.toMatchObject({ code: 'SKERRY_PATH_INVALID' })
})

test('when the token becomes that of another user, watches and reads show nothing of the one before', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  const permissions = [{ verbs: ['read', 'write'], paths: ['notes/*'] }]
  const [ada, bob] = ['ada-0123456789abcdef', 'bob-0123456789abcdef']
  const tokens = [
    { name: 'ada', token: ada, rights: permissions },
    { name: 'bob', token: bob, rights: [] },
  ]
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  const server = await runningNode({ tokenFile })
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  let token = ada
  const client = connected(cutter.host, { offline: true, token: () => token })
  await untilOnline(client)
  await client.set('notes/1', 'of Ada')
  const watch = client.watch('notes/1')
  await expect.poll(() => watch.live).toBe(true)
  cutter.cut()
  token = bob
  await expect.poll(() => watch.value).toBe(undefined)
  await expect(client.get('notes/1')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  token = ada
  await expect.poll(() => watch.value).toMatchObject({ data: 'of Ada' })
})
