import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { scratchDir } from '../cli/command.ts'

const fixture = (name: string) => fileURLToPath(new URL(name, import.meta.url))

/** Flags of the node that wrote the directory. */
export const RELEASED_FLAGS = [
  ...['--history=docs/*=10', '--tombstone-ttl-ms=3155760000000', '--cluster=shops', '--slots=64'],
  ...['--zone=harbour', '--region=north', '--replication-factor=1'],
]

/** A copy of the data directory that release 0.1.0 left, in format 2. */
export async function releasedDirectory(): Promise<string> {
  const parent = scratchDir()
  await promisify(execFile)('tar', ['xzf', fixture('format-2.tar.gz'), '-C', parent])
  return join(parent, 'format-2')
}

/** A copy of the one that a later build left, in the same format, with checksums. */
export async function laterDirectory(): Promise<string> {
  const parent = scratchDir()
  await promisify(execFile)('tar', ['xzf', fixture('7deacef/data.tar.gz'), '-C', parent])
  return join(parent, 'data')
}

/** The output that a later release must give for it. */
export function expected(name: string, folder = ''): Promise<string> {
  return readFile(fixture(`${folder}expected${name}`), 'utf8')
}

/** A copy of a folder that a release wrote, such as a data directory or a client's storage. By default in format 4. */
export async function countingDirectory(name: string, commit = 'af1b43ed'): Promise<string> {
  const parent = scratchDir()
  await promisify(execFile)('tar', ['xzf', fixture(`${commit}/${name}.tar.gz`), '-C', parent])
  return join(parent, name)
}

/** The text of a compressed fixture. */
export async function unzipped(name: string): Promise<string> {
  return gunzipSync(await readFile(fixture(name))).toString()
}
