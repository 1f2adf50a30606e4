import { readFile } from 'node:fs/promises'
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { serve } from '../cli/command.ts'
import { expected, laterDirectory, RELEASED_FLAGS } from './directory.ts'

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
