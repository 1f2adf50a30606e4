import type { Command } from 'commander'
import { createHash } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { open, rename, rm, stat } from 'node:fs/promises'
import { fileFailure } from '../file.ts'
import { print } from '../output.ts'
import { addRemoteFlags, plainPath, Remote, type RemoteFlags, withQuery } from '../remote.ts'
import { skerryError } from '../../core/errors.ts'
import {
  FILES_ROUTE,
  fileTarget,
  OFFSET_HEADER,
  Pace,
  UNKNOWN_TYPE,
  type UploadProgress,
} from '../../core/file.ts'
import { PRIVATE_FILE } from '../../core/mode.ts'
import { appendInSteps } from '../../runtime/large-file.ts'

interface Flags extends RemoteFlags {
  readonly type?: string
  readonly path?: string
  readonly hash?: string
}

export function addFile(program: Command): void {
  const group = program.command('file').description('put or get a file that an entry refers to')
  const failing = (file: string) => (error: unknown) => Promise.reject(fileFailure(file, error))
  addRemoteFlags(group.command('put'))
    .description('store a file and print its reference; run it again to resume')
    .argument('<file>', 'the file to send')
    .option('--type <type>', 'its media type; by default that of its extension')
    .option(
      '--path <path>',
      'an entry that has the reference already, as after an import',
      plainPath,
    )
    .action((file: string, flags: Flags) => put(file, flags).catch(failing(file)))
  addRemoteFlags(group.command('get'))
    .description('save the file of an entry; run it again to resume')
    .argument('<path>', 'the entry that refers to it', plainPath)
    .argument('<file>', 'where to')
    .option('--hash <hash>', 'the $file of the reference; by default the first in the entry')
    .action((path: string, file: string, flags: Flags) =>
      get(path, file, flags).catch(failing(file)),
    )
}

async function put(file: string, flags: Flags): Promise<void> {
  const remote = new Remote(flags)
  const [$file, { size }] = [await hashOf(file), await stat(file)]
  const target = withQuery(FILES_ROUTE, { file: $file, size: `${size}`, path: flags.path })
  const pace = new Pace()
  const handle = await open(file)
  try {
    for (let at = 0, length = 0; ; length = Math.min(pace.bytes, size - at)) {
      const { buffer: body } = await handle.read(Buffer.alloc(length), 0, length, at)
      const sentMs = performance.now()
      const headers = { [OFFSET_HEADER]: `${at}`, 'content-type': UNKNOWN_TYPE }
      const progress = JSON.parse(
        await remote.text('POST', target, { body, headers }),
      ) as UploadProgress
      if (progress.complete) break
      pace.note(length, performance.now() - sentMs)
      at = progress.received
    }
  } finally {
    await handle.close()
  }
  // Take the default export: in the bundle, a CommonJS package has no others.
  const { lookup } = (await import('mime-types')).default
  await print(JSON.stringify({ $file, size, type: flags.type ?? (lookup(file) || UNKNOWN_TYPE) }))
}

async function get(path: string, file: string, flags: Flags): Promise<void> {
  if (existsSync(file) && !(await stat(file)).isFile())
    throw skerryError('FILE_FAILED', file, 'it is no plain file')
  const remote = new Remote(flags)
  let answer = await remote.ask('GET', fileTarget(path, flags.hash))
  const hash = /[0-9a-f]{64}/.exec(answer.headers.etag ?? '')?.[0] ?? ''
  const part = `${file}.${hash.slice(0, 12)}.part`
  // Ask for the last byte again, since a range can't be empty.
  const at = existsSync(part) ? (await stat(part)).size - 1 : 0
  if (at > 0) {
    answer.drop()
    answer = await remote.ask('GET', fileTarget(path, hash), { headers: { range: `bytes=${at}-` } })
  }
  const handle = await open(part, 'a', PRIVATE_FILE)
  try {
    await handle.truncate(answer.status === 206 ? at : 0)
    await appendInSteps(handle, answer.pieces())
    await handle.sync()
  } finally {
    await handle.close()
  }
  if ((await hashOf(part)) === hash) return rename(part, file)
  await rm(part)
  throw skerryError('FILE_DAMAGED', hash)
}

async function hashOf(file: string): Promise<string> {
  const sum = createHash('sha256')
  for await (const bytes of createReadStream(file)) sum.update(bytes as Buffer)
  return sum.digest('hex')
}
