import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import {
  createServer,
  type restoreBackup,
  type Server,
  type ServerOptions,
} from '../../src/index.ts'
import type { SyncStatus } from '../../src/sync/status.ts'
import { run, scratchDir, serve } from '../cli/command.ts'
import { expected, laterDirectory, RELEASED_FLAGS, releasedDirectory } from './directory.ts'
import { releasedBuild } from './builds.ts'

const textOf = async (url: string) => (await fetch(url)).text()

test('what release 0.1.0 stored comes out byte for byte: entries, events, history, members', async () => {
  const node = await serve('--data', await releasedDirectory(), ...RELEASED_FLAGS)
  expect(node.id).toBe('shop-1')
  // Release 0.1.0 exported in the order of hashes.
  const sorted = (text: string) => text.split('\n').toSorted()
  const exported = await textOf(`${node.url}/_skerry/export`)
  expect(sorted(exported)).toEqual(sorted(await expected('.ndjson')))
  expect(await textOf(`${node.url}/_skerry/events`)).toBe(await expected('-events.ndjson'))
  for (const name of ['plan', 'many', 'deleted']) {
    const history = await textOf(`${node.url}/_skerry/history/docs/${name}`)
    expect(`${history}\n`).toBe(await expected(`-history-${name}.json`))
  }
  const members = (text: string) =>
    (JSON.parse(text) as object[]).map((member) => ({ ...member, port: 0, incarnation: 0 }))
  const found = await textOf(`${node.url}/_skerry/cluster/members`)
  expect(members(found)).toEqual(members(await expected('-members.json')))
})

interface Released {
  createServer(options: ServerOptions): Promise<Server>
  restoreBackup: typeof restoreBackup
}

/** Release 0.1.0 itself. */
async function released(): Promise<Released> {
  return releasedBuild()
}

test('what commit 7deacef stored comes out byte for byte: entries, events, history', async () => {
  const node = await serve('--data', await laterDirectory(), ...RELEASED_FLAGS)
  expect(node.id).toBe('shop-1')
  const file = new URL('7deacef/expected.ndjson.gz', import.meta.url)
  const lines = (text: string) => text.split('\n').toSorted()
  const exported = await textOf(`${node.url}/_skerry/export`)
  expect(lines(exported)).toEqual(lines(gunzipSync(await readFile(file)).toString()))
  const events = await textOf(`${node.url}/_skerry/events`)
  expect(events).toBe(await expected('-events.ndjson', '7deacef/'))
  for (const name of ['plan', 'many', 'deleted']) {
    const history = await textOf(`${node.url}/_skerry/history/docs/${name}`)
    expect(dataIn(history)).toEqual(dataIn(await expected(`-history-${name}.json`, '7deacef/')))
  }
})

const dataIn = (history: string) =>
  (JSON.parse(history) as { versions: { data: unknown }[] }).versions.map(({ data }) => data)

test('release 0.1.0 refuses a directory of this one, new or converted, and leaves it alone', async () => {
  for (const data of [await releasedDirectory(), join(scratchDir(), 'new')]) {
    const here = await createServer({ data, port: 0 })
    await here.state.set('new/here', 1)
    await here.close()
    const old = (await released()).createServer({ data, port: 0 })
    await expect(old).rejects.toThrow('a newer version of Skerry wrote this directory: upgrade it')
    const back = await createServer({ data, port: 0 })
    expect((await back.state.get('new/here'))?.data).toBe(1)
    await back.close()
  }
})

test('release 0.1.0 restores a backup that was taken for it, and loses nothing', async () => {
  const parent = scratchDir()
  const [backup, restored] = ['backup', 'restored'].map((name) => join(parent, name))
  const data = await releasedDirectory()
  const here = await createServer({ data, port: 0 })
  await here.state.set('stock/0', 'written here')
  await here.state.set('new/here', 1)
  await here.state.delete('stock/1')
  const listed = await here.state.list('stock/*')
  await here.close()

  const { code, stderr } = await run(['backup', backup!, '--data', data, '--for', '0.1.0'])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  const release = await released()
  await release.restoreBackup(backup!, restored!)
  const old = await release.createServer({ data: restored!, port: 0 })
  const byPath = (entries: readonly { path: string }[]) =>
    entries.toSorted((a, b) => (a.path < b.path ? -1 : 1))
  expect(byPath(await old.state.list('stock/*'))).toEqual(byPath(listed))
  await old.state.set('new/there', 2)
  await old.close()

  // The restored change feed and indexes are intact, so a follower gets every entry.
  const leader = await release.createServer({ data: restored!, port: 0 })
  onTestFinished(() => leader.close())
  await leader.listen()
  const follower = await createServer({ memory: true, port: 0, leader: leader.url })
  onTestFinished(() => follower.close())
  await follower.listen()
  await expect.poll(async () => (await follower.state.list('stock/*')).length).toBe(listed.length)
})

test('release 0.1.0 stays in step, and gets all but the paths that it does not take', async () => {
  const old = await (await released()).createServer({ memory: true, port: 0 })
  onTestFinished(() => old.close())
  await old.listen()
  const node = await createServer({ memory: true, port: 0, leader: old.url })
  onTestFinished(() => node.close())
  await node.state.set('people/mia@example.org', 1)
  await node.state.set('people/1', 1)
  await node.listen()
  await expect.poll(() => old.state.get('people/1')).not.toBeNull()
  await node.state.set('people/Zoë', 1)
  await node.state.set('people/2', 1)
  await old.state.set('people/3', 1)
  await expect.poll(() => old.state.get('people/2')).not.toBeNull()
  await expect.poll(() => node.state.get('people/3')).not.toBeNull()
  const held = await old.state.list('people/*')
  expect(held.map(({ path }) => path).toSorted()).toEqual(['people/1', 'people/2', 'people/3'])
  const status = JSON.parse(await textOf(`${node.url}/_skerry/status`)) as { sync: SyncStatus }
  const { unsupportedPaths } = status.sync.links[0]!
  expect(unsupportedPaths.named.toSorted()).toEqual(['people/Zoë', 'people/mia@example.org'])
  expect(await node.state.list('people/*')).toHaveLength(5)
})
