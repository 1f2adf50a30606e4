import { dirname } from 'node:path'
import type { Command } from 'commander'
import { randomUUID } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { rename, rm, stat } from 'node:fs/promises'
import type { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { counted } from '../../core/fleet/format.ts'
import { writeInSteps } from '../../runtime/large-file.ts'
import { skerryError } from '../../core/errors.ts'
import { END_HEADER } from '../../core/headers.ts'
import { cutOff } from '../answer.ts'
import { fileFailure, pathToCreate } from '../file.ts'
import { writeErr, writeOut } from '../output.ts'
import { Progress } from '../progress.ts'
import { addRemoteFlags, Remote, type RemoteFlags, withQuery } from '../remote.ts'
import { NEWLINE } from '../text.ts'
import { DAMAGED_HEADER, TOTAL_HEADER } from '../../features/transfer/headers.ts'
import { syncUpwards } from '../../runtime/fsync.ts'
import { tablePieces } from './export-table.ts'

const FILE_FIELD = '"$file"'

interface ExportFlags extends RemoteFlags {
  readonly key?: readonly string[]
  readonly times?: boolean
}

export function addExport(program: Command): void {
  addRemoteFlags(program.command('export'))
    .description('write entries to a file, one per line, with their timestamps')
    .argument(
      '<file>',
      'NDJSON, or a table if named .csv or .tsv; .gz compresses; - for stdout',
      pathToCreate('file'),
    )
    .option('--key <path...>', 'only what these paths or globs cover')
    .option(
      '--times',
      'give a table the column $updated, by which an import protects later writes; the default',
    )
    .option('--no-times', 'leave that column out, for other readers')
    .action(exportTo)
}

async function exportTo(file: string, flags: ExportFlags): Promise<void> {
  const source = new Export(new Remote(flags), flags.key ?? [undefined])
  if (file === '-') await printAll(source.pieces(true))
  else await writeWhole(file, piecesFor(file, source, flags.times !== false), source)
  writeErr(`${counted(source.entries, 'entry', 'entries')} exported\n`)
  if (source.hasFiles)
    writeErr('the export has references to files, but not their bytes; a backup has both\n')
  if (source.damaged > 0) {
    const missing = counted(source.damaged, 'entry is', 'entries are')
    writeErr(`${missing} damaged on the node's disk and missing\n`)
    process.exitCode = 1
  }
}

async function printAll(pieces: AsyncIterable<Uint8Array>): Promise<void> {
  if (!process.stdout.isTTY) return pipeline(pieces, process.stdout, { end: false })
  const decoder = new TextDecoder()
  for await (const piece of pieces) writeOut(decoder.decode(piece, { stream: true }))
}

/** Chooses the format by the name of the file. */
function piecesFor(file: string, source: Export, hasTimes: boolean): AsyncIterable<Uint8Array> {
  const name = file.replace(/\.gz$/, '').toLowerCase()
  if (name.endsWith('.csv')) return tablePieces(source.pieces(), file, ',', hasTimes)
  if (name.endsWith('.tsv')) return tablePieces(source.pieces(), file, '\t', hasTimes)
  if (!/\.(xls[xmb]?|ods)$/.test(name)) return source.pieces(true)
  throw skerryError('OPTION_INVALID', 'file', file, 'export writes no workbook; name it .csv')
}

/** Writes to a temporary name and renames it, so that the file is never a partial export. */
async function writeWhole(
  file: string,
  pieces: AsyncIterable<Uint8Array>,
  source: Export,
): Promise<void> {
  const write = (target: Writable | ((bytes: AsyncIterable<Uint8Array>) => Promise<void>)) =>
    file.endsWith('.gz') ? pipeline(pieces, createGzip(), target) : pipeline(pieces, target)
  const part = `${file}.part`
  try {
    if (await isStream(file)) return await write(createWriteStream(file))
    // A leftover file would keep its old permissions.
    await rm(part, { force: true })
    await write((bytes) => writeInSteps(part, bytes))
    if (source.entries === 0) await assertErasesNothing(part, file)
    await rename(part, file)
    await syncUpwards(dirname(file))
  } catch (error) {
    await rm(part, { force: true })
    throw fileFailure(file, error)
  }
}

/** After a node has lost its data, or if `import` was meant, the file may be the last copy. */
async function assertErasesNothing(empty: string, file: string): Promise<void> {
  const former = await stat(file).catch(() => undefined)
  // An earlier empty export has a size too if it is compressed, or a table.
  if (!former?.isFile() || former.size <= (await stat(empty)).size) return
  const why =
    'there are no entries to export, so it was left as it is; check --url and --key, or remove the file first'
  throw skerryError('FILE_FAILED', file, why)
}

/** True for a pipe or device, which a file must not replace. */
async function isStream(file: string): Promise<boolean> {
  const found = await stat(file).catch(() => undefined)
  return found !== undefined && !found.isFile() && !found.isDirectory()
}

class Export {
  entries = 0
  damaged = 0
  hasFiles = false
  /** The end of the previous chunk, since a file reference may span two chunks. */
  #tail: Uint8Array = new Uint8Array()
  readonly #remote: Remote
  readonly #keys: readonly (string | undefined)[]

  constructor(remote: Remote, keys: readonly (string | undefined)[]) {
    this.#remote = remote
    this.#keys = keys
  }

  #lookForFiles(piece: Uint8Array): void {
    const bytes = Buffer.concat([this.#tail, piece])
    this.hasFiles ||= bytes.includes(FILE_FIELD)
    this.#tail = bytes.subarray(-FILE_FIELD.length)
  }

  /** @param hasMergeMetadata true asks for the record of patches and additions, by which an import merges */
  async *pieces(hasMergeMetadata = false): AsyncGenerator<Uint8Array> {
    for (const key of this.#keys) {
      const target = withQuery('/_skerry/export', {
        key,
        members: hasMergeMetadata ? 'true' : undefined,
      })
      const headers = { [END_HEADER]: randomUUID() }
      const answer = await this.#remote.ask('GET', target, { unhurried: true, headers })
      const total = Number(answer.headers[TOTAL_HEADER])
      this.damaged += Number(answer.headers[DAMAGED_HEADER] ?? 0)
      const before = this.entries
      const progress = new Progress('entries', before + total)
      try {
        for await (const piece of answer.pieces()) {
          for (const byte of piece) if (byte === NEWLINE) this.entries++
          this.#lookForFiles(piece)
          progress.reach(this.entries)
          yield piece
        }
      } finally {
        progress.end()
      }
      // Concurrent deletes also lower the count, but then a retry succeeds.
      const isLess = this.entries - before < total
      if (!answer.hasEndMarker && isLess) {
        const why = `${this.entries - before} of ${total} entries came`
        throw cutOff(this.#remote.url, why)
      }
    }
  }
}
