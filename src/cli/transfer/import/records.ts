import { SkerryError, skerryError } from '../../../core/errors.ts'
import { counted, countOf } from '../../../core/fleet/format.ts'
import { assertWritable } from '../../../core/path.ts'
import type { Comparison } from '../../../features/transfer/comparison.ts'
import { confirm } from '../../confirm.ts'
import { printData, writeErr } from '../../output.ts'
import { Progress } from '../../progress.ts'
import { type Remote, withQuery } from '../../remote.ts'
import { type ConflictPolicy, writeAsCompared } from './concurrent-writes.ts'
import {
  assertNotNested,
  type Compared,
  type Effects,
  hasChecksums,
  type RecordWrite,
  replacing,
  updating,
} from './effects.ts'
import { matchedHeadings, withFields } from './headings.ts'
import { shortenedIdWarnings } from './ids.ts'
import { entryPages, paddedEntryPages } from './listing.ts'
import { type PathRecord, pathRecords, type RecordOptions } from './placing.ts'
import { allBytes } from './source.ts'
import { namesIn } from './names.ts'
import { Refusal, Validator } from './validation.ts'
import { waitingAtQuota } from './quota.ts'

/** Limit on the records in one request of an import. */
const BATCH_RECORDS = 1000
const BATCH_CHARACTERS = 1024 * 1024

/** The refusals of a request that its halves may not meet. */
const TOO_HEAVY = /^SKERRY_(BATCH|WRITE)_TOO_HEAVY$/

interface ImportOptions extends Omit<RecordOptions, 'note'> {
  readonly dryRun?: true | undefined
  readonly yes?: true | undefined
}

/**
 * Imports the records of a user's file. Prints the effects first, and asks before destructive changes.
 * @throws SKERRY_FILE_INVALID, SKERRY_NOT_CONFIRMED before any write; or the node's refusal, with the count already
 *   written
 */
export async function importRecords(
  file: string,
  options: ImportOptions,
  remote: Remote,
): Promise<void> {
  const { into } = options
  if (!into.endsWith('*')) {
    throw skerryError('OPTION_INVALID', '--into', into, `records go to a glob, such as '${into}/*'`)
  }
  assertWritable(into)
  const notes: string[] = []
  const note = (text: string): number => notes.push(`${text}\n`)
  const bytes = await allBytes(file)
  const records = await pathRecords(bytes, file, { ...options, note })
  writeErr(notes.join(''))
  if (options.update && records.length > 0 && records.every(isFresh)) {
    const why = 'no record has an id by which to find its entry; name the column by --id'
    throw skerryError('OPTION_INVALID', '--update', true, why)
  }
  const effects = await effectsOf(records, file, options, remote)
  const { writes, sentences, fields, takesAway } = effects
  const unchecked = await validate(writes, file, options, remote)
  const lines = [...(options.update || options.dryRun ? fields : []), ...sentences, ...unchecked]
  const total = counted(records.length, 'record')
  const said = `${lines.join('\n')}\n`
  if (options.dryRun) {
    for (const { path, data } of writes)
      await printData(`${path}\t${data.replace(/[\r\n]+/g, ' ')}`)
    writeErr(`${said}${total} can be imported; nothing was written\n`)
    return
  }
  writeErr(said)
  if (takesAway && !options.yes) await confirm('Import all the same?')
  // With `--yes`, it stops only where the same write would have stopped it before the comparison.
  const protectsTables = options.update === true && !options.stocktake?.length
  await writeAll(effects, file, remote, {
    stopsAt: (record) => !options.yes || (protectsTables && hasChecksums(record)),
    maySkipChecks: options.yes === true,
  })
  const fresh = records.filter(isFresh).length
  const added = fresh === 0 ? '' : `, ${countOf(fresh)} of them without an id, under fresh indexes`
  writeErr(`${total} imported${added}\n`)
}

function fieldsIn(records: readonly PathRecord[]): Set<string> {
  const fields = new Set<string>()
  for (const { data } of records)
    for (const name of Object.keys((JSON.parse(data) as object | null) ?? {})) fields.add(name)
  return fields
}

async function effectsOf(
  given: readonly PathRecord[],
  file: string,
  { into, update, stocktake: parts = [] }: ImportOptions,
  remote: Remote,
): Promise<Effects> {
  let records = given
  let compared: Compared
  try {
    compared = await compare(records, remote)
  } catch (error) {
    if (!(error instanceof SkerryError)) throw error
    if (update || error.code === 'SKERRY_NODE_TOO_OLD') throw error
    // A token may write without the permission to read, and a dry run needs no node.
    return {
      writes: records,
      fields: [],
      sentences: [`it is not known what the import replaces: ${error.message}`],
      takesAway: true,
    }
  }
  if (update)
    await assertRecovered(
      records.filter((record) => !compared.has(record)),
      remote,
    )
  const warnings = await shortenedIdWarnings(records, compared, paddedEntryPages(into, remote))
  const notes: string[] = []
  // JSON that replaces its entries is imported unchanged, and the collections of one file have fields of their own.
  if (records.some(({ isTableRow }) => isTableRow) || (update && into !== '*')) {
    const { matched, hasFields } = await matchedHeadings(
      records,
      compared,
      entryPages(into, remote),
      file,
    )
    for (const names of matched)
      notes.push(names.map((name) => JSON.stringify(name)).join(' is taken as the field '))
    if (matched.size > 0) {
      records = records.map((record) => withFields(record, matched))
      compared = await compare(records, remote)
    }
    if (update && compared.size === 0 && hasFields)
      notes.push(`no id is that of an entry of ${into}; --id names another column`)
  }
  const stocktake = parts.length > 1 ? namesIn(parts, fieldsIn([...records, ...given])) : parts
  for (const name of stocktake)
    await assertNotNested(name, records, compared, entryPages(into, remote))
  const effects = update
    ? updating(records, compared, stocktake, file)
    : replacing(records, compared)
  return {
    ...effects,
    compared,
    sentences: [...notes, ...effects.sentences, ...warnings],
    takesAway: effects.takesAway || warnings.length > 0,
  }
}

/**
 * Asks the node, once for each glob, whether records without an entry are really new, and not lost entries.
 * @throws SKERRY_IMPORT_BEFORE_RECOVERY
 */
async function assertRecovered(missing: readonly PathRecord[], remote: Remote): Promise<void> {
  const byParent = new Map<string, PathRecord>()
  for (const record of missing)
    if (!isFresh(record))
      byParent.set(record.path.slice(0, record.path.lastIndexOf('/') + 1), record)
  for (const record of byParent.values())
    await post(remote, withQuery('/_skerry/compare', { creates: record.path }), [record])
}

/**
 * Has the node check all writes against its schemas, filters and unique fields, so that no import stops half way.
 * @returns a sentence if it can't
 */
async function validate(
  writes: readonly RecordWrite[],
  file: string,
  { dryRun }: ImportOptions,
  remote: Remote,
): Promise<string[]> {
  const batches = [...batchesOf(writes)]
  // A single batch is written whole or not at all.
  if (batches.length < 2 && !dryRun) return []
  const validator = new Validator((batch) => post(remote, '/_skerry/validate', batch), file)
  const progress = new Progress('records checked', writes.length)
  let done = 0
  try {
    for (const batch of batches) {
      await inHalves(batch, (part) => validator.check(part))
      progress.reach((done += batch.length))
    }
    return []
  } catch (error) {
    if (!(error instanceof SkerryError) || error instanceof Refusal) throw error
    // A dry run needs no node.
    return [`schemas and unique fields are not checked: ${error.message}`]
  } finally {
    progress.end()
  }
}

/** Sends a batch, or else its halves. The cost of a write depends on its entry, which only the node knows. */
async function inHalves(
  batch: readonly RecordWrite[],
  send: (part: readonly RecordWrite[]) => Promise<void>,
): Promise<void> {
  try {
    await send(batch)
  } catch (error) {
    const isHeavy = error instanceof SkerryError && TOO_HEAVY.test(error.code)
    if (!isHeavy || batch.length === 1) throw error
    await inHalves(batch.slice(0, batch.length >> 1), send)
    await inHalves(batch.slice(batch.length >> 1), send)
  }
}

async function compare(records: readonly PathRecord[], remote: Remote): Promise<Compared> {
  const compared = new Map<PathRecord, Comparison>()
  const progress = new Progress('records compared', records.length)
  let done = 0
  try {
    for (const batch of batchesOf(records.filter((record) => !isFresh(record)))) {
      for (let rest = batch; rest.length > 0;) {
        const answer: unknown = JSON.parse(await post(remote, '/_skerry/compare', rest))
        if (!Array.isArray(answer) || answer.length === 0)
          throw skerryError('ANSWER_INVALID', 'it compares no record')
        for (const [at, each] of (answer as (Comparison | null)[]).entries()) {
          if (!each) continue
          // Without the version, the import would overwrite what others write meanwhile.
          if (each.version === undefined) throw skerryError('NODE_TOO_OLD', remote.url)
          compared.set(rest[at]!, each)
        }
        rest = rest.slice(answer.length)
        progress.reach((done += answer.length))
      }
    }
  } finally {
    progress.end()
  }
  return compared
}

async function writeAll(
  { writes, compared }: Effects,
  file: string,
  remote: Remote,
  policy: ConflictPolicy,
): Promise<void> {
  const progress = new Progress('records', writes.length)
  let done = 0
  const send = (batch: readonly RecordWrite[]) =>
    waitingAtQuota(() => post(remote, '/_skerry/batch', batch))
  async function write(batch: readonly RecordWrite[]): Promise<void> {
    const written = compared
      ? writeAsCompared(batch, compared, {
          send,
          ...policy,
          compare: (records) => compare(records, remote),
        })
      : send(batch)
    await written.catch((error: unknown) => {
      throw stoppedAt(error, { file, batch, done })
    })
    progress.reach((done += batch.length))
  }
  try {
    for (const batch of batchesOf(writes)) await inHalves(batch, write)
  } finally {
    progress.end()
  }
}

function post(remote: Remote, route: string, batch: readonly RecordWrite[]): Promise<string> {
  const headers = { 'content-type': 'application/json', prefer: 'skip-unchanged' }
  return remote.text('POST', route, { body: `[${batch.map(writeJson).join()}]`, headers })
}

function writeJson(write: RecordWrite): string {
  const condition = write.ifMatch ? `,"ifMatch":${JSON.stringify(write.ifMatch)}` : ''
  const fields = `"path":${JSON.stringify(write.path)},"data":${write.data}${condition}`
  if (write.patched) return `{"op":"patch",${fields},"form":"json-patch"}`
  if (isFresh(write)) return `{"op":"push",${fields}}`
  return `{"op":"set",${fields}${write.onlyCreates ? ',"ifNoneMatch":"*"' : ''}}`
}

/** True for a record without an id, which gets a fresh index. */
function isFresh({ path }: RecordWrite): boolean {
  return path.endsWith('*')
}

function* batchesOf<T extends RecordWrite>(records: readonly T[]): Generator<readonly T[]> {
  let batch: T[] = []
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
  { file, batch, done }: { file: string; batch: readonly RecordWrite[]; done: number },
): unknown {
  if (!(error instanceof SkerryError)) return error
  const lines = `lines ${batch[0]!.line} to ${batch.at(-1)!.line} of ${file}`
  const unsure = /^SKERRY_(NODE_UNREACHABLE|WRITE_UNSETTLED)$/.test(error.code)
  const these = unsure ? 'these may or may not have been written' : 'none of these is written'
  const before =
    done === 0
      ? 'nothing before them was'
      : `the ${counted(done, 'record before them is', 'records before them are')}`
  const message = `${lines}: ${error.message}; ${these}, ${before}, and none after them`
  return new SkerryError(error.code, error.status, message)
}
