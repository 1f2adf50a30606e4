import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { run, scratchDir, serve } from '../cli/command.ts'
import { expected, laterDirectory, RELEASED_FLAGS, releasedDirectory } from './directory.ts'
import { releasedBuild } from './builds.ts'

const textOf = async (url: string) => (await fetch(url)).text()

test('data stored by commit 7deacef is read back byte for byte: entries, events, history', async () => {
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
    const old = (await releasedBuild()).createServer({ data, port: 0 })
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
  const release = await releasedBuild()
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
