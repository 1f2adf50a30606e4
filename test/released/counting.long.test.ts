import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../src/client.ts'
import { createServer } from '../../src/index.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { scratchDir } from '../cli/command.ts'
import { releasedClient } from './builds.ts'
import { countingDirectory, expected } from './directory.ts'

// Opens what the first build with counters stored, in format 4.

async function restored(): Promise<string> {
  const data = join(scratchDir(), 'data')
  await restoreBackup(await countingDirectory('backup'), data)
  return data
}

async function start(data: string) {
  const node = await createServer({
    ...{ data, port: 0, tombstoneTtlMs: 3_155_760_000_000, history: { 'docs/*': 10 } },
    cluster: { name: 'shops', slots: 64 },
    events: { replicationFactor: 1, interval: 'P1D' },
  })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

const lines = (text: string) => text.split('\n').toSorted()
const dataIn = (history: string) =>
  (JSON.parse(history) as { versions: { data: unknown }[] }).versions.map(({ data }) => data)

test.each([
  ['directory', () => countingDirectory('data')],
  ['backup', restored],
])('its %s comes out byte for byte: entries, events, history', async (_name, directory) => {
  const node = await start(await directory())
  const textOf = async (route: string) => (await fetch(`${node.url}/_skerry/${route}`)).text()
  const file = await readFile(new URL('af1b43ed/expected.ndjson.gz', import.meta.url))
  expect(lines(await textOf('export'))).toEqual(lines(gunzipSync(file).toString()))
  expect(await textOf('events')).toBe(await expected('-events.ndjson', 'af1b43ed/'))
  for (const name of ['plan', 'many', 'deleted']) {
    const history = await expected(`-history-${name}.json`, 'af1b43ed/')
    expect(dataIn(await textOf(`history/docs/${name}`))).toEqual(dataIn(history))
  }
  expect((await node.state.add('counts/chair', { left: -1 })).data).toMatchObject({ left: 38 })
})

test('its outbox counts once, also if a client of 0.9.0 delivers a copy', async () => {
  const node = await start(await countingDirectory('data'))
  for (const open of [connect, (await releasedClient('c1dcbf44')).connect]) {
    const directory = await countingDirectory('till')
    const till = open(node.url, { WebSocket, offline: 'till', directory })
    onTestFinished(async () => void (await till.close()))
    await expect.poll(() => till.sync.state).toMatchObject({ ready: true, pending: 0 })
    expect((await node.state.get('counts/lamp'))?.data).toMatchObject({ left: 76 })
  }
})
