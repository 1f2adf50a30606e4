import { createHash } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { writeInSteps } from '../../runtime/large-file.ts'
import type { StoredText } from './reader.ts'
import { syncUpwards } from '../../runtime/fsync.ts'

export interface ExportReport {
  readonly events: number
  /** SHA-256 of the lines before compression: the same whenever the same events are exported. */
  readonly sha256: string
}

export interface ExportOptions {
  /** Called after each batch with the number of events written so far. */
  readonly onProgress?: ((events: number) => void) | undefined
}

/**
 * Writes events as NDJSON, one `{"key":…,"event":…}` a line in key order, gzipped if the file name
 * ends in `.gz`. The file appears under its name only once it is whole.
 *
 * @param batches events in key order, as `coordinator.scanTexts` yields them
 * @example
 * log.on('intervalClosed', ({ from, below }) =>
 *   exportEvents(coordinator.scanTexts({ from, to: below }), `${from}.ndjson.gz`))
 */
export async function exportEvents(
  batches: AsyncIterable<readonly StoredText[]>,
  file: string,
  options: ExportOptions = {},
): Promise<ExportReport> {
  async function* lines() {
    for await (const batch of batches) yield batch.map((event) => eventLine(event).trimEnd())
  }
  return exportLines(lines(), file, options)
}

/**
 * Like {@link exportEvents}, for events already serialised as NDJSON, as from `GET /_skerry/events`.
 * @param batches lines without their line breaks, in key order
 */
export async function exportLines(
  batches: AsyncIterable<readonly string[]>,
  file: string,
  options: ExportOptions = {},
): Promise<ExportReport> {
  const digest = createHash('sha256')
  let events = 0
  async function* texts() {
    for await (const batch of batches) {
      const text = batch.map((line) => `${line}\n`).join('')
      digest.update(text)
      events += batch.length
      options.onProgress?.(events)
      yield text
    }
  }
  const write = (to: Writable | ((bytes: AsyncIterable<Uint8Array | string>) => Promise<void>)) =>
    file.endsWith('.gz') ? pipeline(texts(), createGzip(), to) : pipeline(texts(), to)
  if (await isStream(file)) {
    await write(createWriteStream(file))
  } else {
    const part = `${file}.part`
    // Remove a leftover file, since overwriting it would keep its permissions.
    await rm(part, { force: true })
    try {
      await write((bytes) => writeInSteps(part, bytes))
      await rename(part, file)
    } catch (error) {
      await rm(part, { force: true })
      throw error
    }
    await syncUpwards(dirname(file))
  }
  return { events, sha256: digest.digest('hex') }
}

/** True for a pipe or device, which a file must not replace. */
async function isStream(file: string): Promise<boolean> {
  const found = await stat(file).catch(() => undefined)
  return found !== undefined && !found.isFile() && !found.isDirectory()
}

export function eventLine({ key, text }: StoredText): string {
  return `{"key":${JSON.stringify(key)},"event":${text}}\n`
}
