import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import type { SyncStatus } from '../../src/sync/status.ts'
import { serve } from '../cli/command.ts'
import { releasedBuild } from './builds.ts'
import { expected, RELEASED_FLAGS, releasedDirectory } from './directory.ts'

const textOf = async (url: string) => (await fetch(url)).text()

test('data stored by release 0.1.0 is read back byte for byte: entries, events, history, members', async () => {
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

test('release 0.1.0 stays in sync, and gets all but the paths that it does not take', async () => {
  const old = await (await releasedBuild()).createServer({ memory: true, port: 0 })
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
  const stored = await old.state.list('people/*')
  expect(stored.map(({ path }) => path).toSorted()).toEqual(['people/1', 'people/2', 'people/3'])
  const status = JSON.parse(await textOf(`${node.url}/_skerry/status`)) as { sync: SyncStatus }
  const { unsupportedPaths } = status.sync.links[0]!
  expect(unsupportedPaths.named.toSorted()).toEqual(['people/Zoë', 'people/mia@example.org'])
  expect(await node.state.list('people/*')).toHaveLength(5)
})
