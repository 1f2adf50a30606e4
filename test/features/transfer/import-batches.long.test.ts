import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { ImportRequests } from '../../../src/cli/transfer/import/requests.ts'
import { skerryError } from '../../../src/core/errors.ts'
import { PLACE_HEADER } from '../../../src/features/transfer/headers.ts'
import { type Batch, batchesOf } from '../../../src/cli/transfer/import/batches.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'
import { scratchDir } from '../../cli/command.ts'

async function cut(content: string | Buffer, done = 0, encoding?: string): Promise<Batch[]> {
  const file = join(scratchDir(), 'entries')
  writeFileSync(file, content)
  const batches: Batch[] = []
  for await (const batch of batchesOf(file, done, encoding)) batches.push(batch)
  return batches
}

function linesIn(batches: readonly Batch[]): string[] {
  const texts = batches.map(({ body }) => Buffer.from(body).toString())
  return texts.flatMap((text) => text.replace(/\n$/, '').split('\n'))
}

test('a request has a bounded load, whole lines, and none that are blank', async () => {
  // Longer than what is read at once, so that lines and letters lie across pieces.
  const entries = Array.from({ length: 9000 }, (_, n) => `{"n":${n},"t":"${'ß€𝄞'.repeat(n % 80)}"}`)
  const lines = entries.flatMap((entry, n) => (n % 100 === 0 ? ['', entry, ' \r'] : [entry]))
  for (const end of ['', '\n']) {
    const batches = await cut(lines.join('\n') + end)
    expect(linesIn(batches)).toEqual(entries)
    const bytes = batches.map(({ body }) => body.length)
    expect(Math.max(...bytes)).toBeLessThanOrEqual(1024 * 1024)
    const counts = batches.map((batch) => linesIn([batch]).length)
    expect(Math.max(...counts)).toBe(2000)
    expect(batches.at(-1)!.upTo).toBe(lines.length)
    for (const { body, from } of batches) {
      expect(
        Buffer.from(body)
          .toString()
          .startsWith(lines[from - 1]!),
      ).toBe(true)
    }
    const [first] = batches
    expect(linesIn(await cut(lines.join('\n'), first!.upTo))).toEqual(entries.slice(2000))
  }
})

test('a gzip file is decompressed, whatever its name', async () => {
  const entries = Array.from({ length: 30_000 }, (_, n) => `{"n":${n},"t":"${n * n * 7919}"}`)
  const packed = gzipSync(entries.join('\n'))
  expect(linesIn(await cut(packed))).toEqual(entries)
  await expect(cut(packed.subarray(0, -9))).rejects.toThrow(/entries/)
})

test('a line above the size limit of a request is sent in a request of its own', async () => {
  const long = `{"t":"${'a'.repeat(3 * 1024 * 1024)}"}`
  const batches = await cut(`{"n":1}\n${long}\n{"n":2}\n{"n":3}`)
  expect(batches.map((batch) => linesIn([batch]))).toEqual([
    ['{"n":1}'],
    [long],
    ['{"n":2}', '{"n":3}'],
  ])
})

test('entries are read in the encoding that is named, one a line or in an array', async () => {
  const entries = ['{"t":"Zürich"}', '{"t":"\\n"}']
  const spread = `[\r\n${entries.join(',\r\n').replace('{', '{\r\n')}\r\n]`
  for (const text of [entries.join('\n'), entries.join('\r\n'), spread]) {
    for (const encoding of ['utf8', 'utf-16le'] as const) {
      const read = linesIn(await cut(Buffer.from(`\ufeff${text}`, encoding), 0, encoding))
      expect(read.map((line) => JSON.parse(line) as unknown)).toEqual([
        { t: 'Zürich' },
        { t: '\n' },
      ])
    }
  }
  await expect(cut(Buffer.from('{"n":1}\n{"t":"Zürich"}', 'latin1'))).rejects.toThrow(
    /not UTF-8 text.*--encoding/,
  )
})

test('an array that was cut off is refused with the file and the line', async () => {
  const whole = JSON.stringify([{ n: 1 }, { n: 2 }], undefined, 2)
  await expect(cut(whole.slice(0, -8))).rejects.toThrow(/^line 6 of '.*entries' can't be imported/)
})

test('blank lines count from the first one on, though they may fill what is read at once', async () => {
  const [batch] = await cut(`${'\n'.repeat(1024 * 1024)}{"n":1}`)
  expect(batch).toMatchObject({ from: 1024 * 1024 + 1, upTo: 1024 * 1024 + 1 })
})

test('once told to send one by one, an import has one request under way', async () => {
  let underWay = 0
  let most = 0
  const remote = {
    ask: async (
      _method: string,
      _target: string,
      { headers, signal }: { headers?: object; signal: AbortSignal },
    ) => {
      const place = (headers as Record<string, string> | undefined)?.[PLACE_HEADER]
      if (place?.endsWith(' 2')) throw skerryError('IMPORT_UNORDERED')
      if (place === undefined) most = Math.max(most, ++underWay)
      await turnEnd()
      if (place === undefined) underWay--
      signal.throwIfAborted()
      const text = async () => '{"entries":1,"changed":1}'
      return { headers: place === undefined ? {} : { [PLACE_HEADER]: place }, text }
    },
  }
  async function* batches() {
    for (let line = 1; line <= 12; line++)
      yield { body: Buffer.from('{}\n'), from: line, upTo: line }
  }
  const done: number[] = []
  const requests = new ImportRequests(remote as never, '/_skerry/import')
  for await (const { upTo } of requests.merge(batches(), 'file')) done.push(upTo)
  expect(done).toHaveLength(12)
  expect(most).toBe(1)
})
