import { SkerryError, skerryError } from '../../../core/errors.ts'
import { assertWritable } from '../../../core/path.ts'
import { count, print } from '../../output.ts'
import { Progress } from '../../progress.ts'
import type { Remote } from '../../remote.ts'
import { type PathRecord, pathRecords, type RecordOptions } from './placing.ts'
import { allBytes } from './source.ts'

/** Size limit of the unpacked file, which is validated in memory before anything is written. */
const MAX_BYTES = 256 * 1024 * 1024

/** Limit on the records in one request of an import. */
const BATCH_RECORDS = 1000
const BATCH_CHARACTERS = 1024 * 1024

/**
 * Imports the records of a user's file.
 * @param remote undefined for a dry run, which only prints them
 * @throws SKERRY_FILE_INVALID before any write; or the node's refusal, with the count already written
 */
export async function importRecords(
  file: string,
  options: Omit<RecordOptions, 'note'>,
  remote: Remote | undefined,
): Promise<void> {
  const { into } = options
  if (!into.endsWith('*')) {
    throw skerryError('OPTION_INVALID', '--into', into, `records go to a glob, such as '${into}/*'`)
  }
  assertWritable(into)
  const notes: string[] = []
  const note = (text: string): number => notes.push(`${text}\n`)
  const bytes = await allBytes(file, MAX_BYTES)
  const records = await pathRecords(bytes, file, { ...options, note })
  process.stderr.write(notes.join(''))
  const counted = count(records.length, 'record')
  if (remote === undefined) {
    for (const { path, data } of records) await print(`${path}\t${data.replace(/[\r\n]+/g, ' ')}`)
    process.stderr.write(`${counted} can be imported; nothing was written\n`)
    return
  }
  await writeAll(records, file, remote)
  const fresh = records.filter(({ path }) => path.endsWith('*')).length
  const added = fresh === 0 ? '' : `, ${fresh} of them without an id, under fresh indexes`
  process.stderr.write(`${counted} imported${added}\n`)
}

async function writeAll(
  records: readonly PathRecord[],
  file: string,
  remote: Remote,
): Promise<void> {
  const progress = new Progress('records', records.length)
  let done = 0
  try {
    for (const batch of batchesOf(records)) {
      await write(batch, remote).catch((error: unknown) => {
        throw stoppedAt(error, { file, batch, done })
      })
      done += batch.length
      progress.reach(done)
    }
  } finally {
    progress.end()
  }
}

async function write(batch: readonly PathRecord[], remote: Remote): Promise<void> {
  const body = `[${batch.map(writeOf).join()}]`
  const headers = { 'content-type': 'application/json', prefer: 'skip-unchanged' }
  await remote.text('POST', '/_skerry/batch', { body, headers })
}

function writeOf({ path, data }: PathRecord): string {
  const op = path.endsWith('*') ? 'push' : 'set'
  return `{"op":"${op}","path":${JSON.stringify(path)},"data":${data}}`
}

function* batchesOf(records: readonly PathRecord[]): Generator<readonly PathRecord[]> {
  let batch: PathRecord[] = []
  let characters = 0
  for (const record of records) {
    const size = record.path.length + record.data.length
    const full = batch.length === BATCH_RECORDS || characters + size > BATCH_CHARACTERS
    if (full && batch.length > 0) {
      yield batch
      batch = []
      characters = 0
    }
    batch.push(record)
    characters += size
  }
  if (batch.length > 0) yield batch
}

/** Extends an import error's message to say which input lines were written, were not, or may have been. */
function stoppedAt(
  error: unknown,
  { file, batch, done }: { file: string; batch: readonly PathRecord[]; done: number },
): unknown {
  if (!(error instanceof SkerryError)) return error
  const lines = `lines ${batch[0]!.line} to ${batch.at(-1)!.line} of ${file}`
  const unsure = /^SKERRY_(NODE_UNREACHABLE|WRITE_UNSETTLED)$/.test(error.code)
  const these = unsure ? 'these may be written or not' : 'none of these is written'
  const before =
    done === 0
      ? 'nothing before them was'
      : `the ${count(done, 'record before them is', 'records before them are')}`
  const message = `${lines}: ${error.message}; ${these}, ${before}, and none after them`
  return new SkerryError(error.code, error.status, message)
}
