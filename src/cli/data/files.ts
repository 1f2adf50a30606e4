import type { Command } from 'commander'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream, existsSync } from 'node:fs'
import { mkdtemp, open, rename, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileFailure, pathToCreate } from '../file.ts'
import { printData } from '../output.ts'
import { addRemoteFlags, plainPath, Remote, type RemoteFlags, withQuery } from '../remote.ts'
import { skerryError } from '../../core/errors.ts'
import {
  FILES_ROUTE,
  fileTarget,
  OFFSET_HEADER,
  Pace,
  referencesIn,
  UNKNOWN_TYPE,
  type UploadProgress,
} from '../../core/file.ts'
import { PRIVATE_FILE } from '../../core/mode.ts'
import { urlPath } from '../../core/path.ts'
import { appendInSteps } from '../../runtime/large-file.ts'

/** The number of pieces that may bring an upload no further. */
const MAX_STALLS = 10

interface Flags extends RemoteFlags {
  readonly name?: string
  readonly type?: string
  readonly path?: string
  readonly hash?: string
}

export function addFile(program: Command): void {
  const group = program.command('file').description('put or get a file that an entry refers to')
  // A reader that closes the pipe, as `head` does, is not an error.
  const failing = (file: string) => (error: NodeJS.ErrnoException) =>
    Promise.reject(error.code === 'EPIPE' ? error : fileFailure(file, error))
  addRemoteFlags(group.command('put'))
    .description('store a file and print its reference; run it again to resume')
    .argument('<file>', 'the file to send; - for stdin')
    .option('--name <name>', 'the name under which downloads are saved')
    .option(
      '--type <type>',
      'its media type; by default that of the extension of the file or of --name',
    )
    .option(
      '--path <path>',
      'an entry that has the reference already, as after an import',
      plainPath,
    )
    .action((file: string, flags: Flags) => put(file, flags).catch(failing(file)))
  addRemoteFlags(group.command('get'))
    .description('save the file of an entry; run it again to resume')
    .argument('<path>', 'the entry that refers to it', plainPath)
    .argument('<file>', 'where to; - for stdout', pathToCreate('file'))
    .option('--hash <hash>', 'the $file of the reference; by default the first in the entry')
    .action((path: string, file: string, flags: Flags) =>
      (file === '-' ? printFile(path, flags) : get(path, file, flags)).catch(failing(file)),
    )
  addRemoteFlags(group.command('attach'))
    .description('give a reference its file, which the node has for another entry')
    .argument('<path>', 'the entry with the reference', plainPath)
    .argument('<hash>', 'the $file of the reference')
    .action(attach)
}

async function attach(path: string, hash: string, flags: Flags): Promise<void> {
  const remote = new Remote(flags)
  const entry: unknown = JSON.parse(await remote.text('GET', `/${urlPath(path)}`))
  const reference = referencesIn(entry).find(({ $file }) => $file === hash)
  if (reference === undefined) throw skerryError('FILE_UNKNOWN', path)
  // An upload needs no bytes if the caller may read the file elsewhere.
  const target = withQuery(FILES_ROUTE, { file: hash, size: `${reference.size}`, path })
  const { complete } = JSON.parse(await remote.text('POST', target)) as UploadProgress
  if (!complete)
    throw skerryError('FILE_FAILED', hash, 'this node has it for no entry that you may read')
  await printData(JSON.stringify(reference))
}

async function put(file: string, flags: Flags): Promise<void> {
  const remote = new Remote(flags)
  const stored = await asPlainFile(file, (plain) => upload(remote, plain, flags.path))
  // Take the default export: in the bundle, a CommonJS package has no others.
  const { lookup } = (await import('mime-types')).default
  const { name, type = lookup(file) || lookup(name ?? '') || UNKNOWN_TYPE } = flags
  await printData(JSON.stringify({ ...stored, type, name }))
}

/** Copies stdin or a pipe to a temporary file for `use`, since an upload reads its source twice. */
async function asPlainFile<T>(file: string, use: (plain: string) => Promise<T>): Promise<T> {
  if (file !== '-' && (await stat(file)).isFile()) return use(file)
  const folder = await mkdtemp(join(tmpdir(), 'skerry-file-'))
  try {
    await writeFile(join(folder, 'copy'), file === '-' ? process.stdin : createReadStream(file))
    return await use(join(folder, 'copy'))
  } finally {
    await rm(folder, { recursive: true })
  }
}

async function upload(remote: Remote, file: string, path: string | undefined) {
  const { size, mtimeMs } = await stat(file)
  const $file = await hashOf(file)
  const target = withQuery(FILES_ROUTE, { file: $file, size: `${size}`, path })
  const pace = new Pace()
  await using handle = await open(file)
  for (let at = 0, length = 0, stalls = 0; ; length = Math.min(pace.bytes, size - at)) {
    const { buffer: body } = await handle.read(Buffer.alloc(length), 0, length, at)
    const now = await handle.stat()
    if (now.size !== size || now.mtimeMs !== mtimeMs)
      throw skerryError('FILE_FAILED', file, 'it changed during the upload')
    const sentMs = performance.now()
    const headers = { [OFFSET_HEADER]: `${at}`, 'content-type': UNKNOWN_TYPE }
    const { received, complete } = JSON.parse(
      await remote.text('POST', target, { body, headers }),
    ) as UploadProgress
    if (complete) return { $file, size }
    if (!(received > at) && ++stalls > MAX_STALLS)
      throw skerryError('FILE_FAILED', file, `the node keeps nothing beyond byte ${received}`)
    pace.note(length, performance.now() - sentMs)
    at = received
  }
}

async function get(path: string, file: string, flags: Flags): Promise<void> {
  if (existsSync(file) && !(await stat(file)).isFile())
    throw skerryError('FILE_FAILED', file, 'it is no plain file')
  const remote = new Remote(flags)
  let answer = await remote.ask('GET', fileTarget(path, flags.hash))
  const hash = hashIn(answer.headers.etag)
  const part = `${file}.${hash.slice(0, 12)}.part`
  // Ask for the last byte again, since a range can't be empty.
  const at = existsSync(part) ? (await stat(part)).size - 1 : 0
  if (at > 0) {
    answer.drop()
    answer = await remote.ask('GET', fileTarget(path, hash), { headers: { range: `bytes=${at}-` } })
  }
  const resumes = answer.status === 206
  // Windows refuses to truncate through a handle that was opened for appending.
  if (resumes) await truncate(part, at)
  const handle = await open(part, resumes ? 'a' : 'w', PRIVATE_FILE)
  try {
    await appendInSteps(handle, answer.pieces())
    await handle.sync()
  } finally {
    await handle.close()
  }
  if ((await hashOf(part)) === hash) return rename(part, file)
  await rm(part)
  throw skerryError('FILE_DAMAGED', hash)
}

/** Streams a file to stdout. Damage shows only at its end, by the exit status. */
async function printFile(path: string, flags: Flags): Promise<void> {
  const answer = await new Remote(flags).ask('GET', fileTarget(path, flags.hash))
  const [hash, sum] = [hashIn(answer.headers.etag), createHash('sha256')]
  for await (const bytes of answer.pieces()) {
    sum.update(bytes)
    // oxlint-disable-next-line skerry/no-raw-output -- a file's bytes are not text
    if (!process.stdout.write(bytes)) await once(process.stdout, 'drain')
  }
  if (sum.digest('hex') !== hash) throw skerryError('FILE_DAMAGED', hash)
}

function hashIn(etag = ''): string {
  return /[0-9a-f]{64}/.exec(etag)?.[0] ?? ''
}

async function hashOf(file: string): Promise<string> {
  const sum = createHash('sha256')
  for await (const bytes of createReadStream(file)) sum.update(bytes as Buffer)
  return sum.digest('hex')
}
