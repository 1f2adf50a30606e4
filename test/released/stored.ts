import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished } from 'vitest'
import { createServer, type FileReference, type Server } from '../../src/index.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { scratchDir } from '../cli/command.ts'
import { sha } from '../features/files/scene.ts'
import type { withPostgres } from '../features/postgres/scene.ts'
import { countingDirectory, unzipped } from './directory.ts'

// Starts nodes on the data that releases stored, and reads from them.

/** Keeps the fixtures from expiring. */
export const CENTURY_MS = 3_155_760_000_000
const ELAPSED_NS = BigInt(Date.now() - Date.parse('2026-12-31T19:00Z')) * 1_000_000n
export const COMMON = { port: 0, tombstoneTtlMs: CENTURY_MS, history: { 'docs/*': 10 } }

export const lines = (text: string) => text.split('\n').toSorted()
export const textOf = async ({ url }: Server, route: string) =>
  (await fetch(`${url}/_skerry/${route}`)).text()
export const dataAt = async ({ state }: Server, path: string) => (await state.get(path))?.data

export async function restored(commit: 'd35538e8' | 'f2f22282'): Promise<string> {
  const data = join(scratchDir(), 'data')
  await restoreBackup(await countingDirectory('backup', commit), data)
  return data
}

export async function listening(created: Promise<Server>): Promise<Server> {
  const node = await created
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

/** Starts the node with the options that its data was made with. */
export function shopOn(data: string, create = createServer, options = {}): Promise<Server> {
  return listening(
    create({
      ...{ ...COMMON, data, id: 'shop-1', ...options },
      cluster: { name: 'shops', slots: 64, zone: 'harbour', region: 'north' },
      events: { replicationFactor: 1, interval: 'P1D' },
      index: { 'articles/*': ['barcode', 'group'] },
      unique: { 'users/*': ['email'] },
    }),
  )
}

interface History {
  versions: { data?: unknown }[]
  additions?: unknown[]
}

export const parsed = (history: string) => JSON.parse(history) as History
export const dataIn = (history: string) => parsed(history).versions.map(({ data }) => data)

/** Finds the one reference to a file within some data. */
export function fileIn(data: unknown): FileReference {
  return JSON.parse(/\{"\$file"[^}]*\}/.exec(JSON.stringify(data))![0]) as FileReference
}

export async function expectFile(node: Server, path: string, data?: unknown): Promise<void> {
  const file = fileIn(data ?? (await dataAt(node, path)))
  expect(sha(await buffer(await node.readFile(path, file))), path).toBe(file.$file)
}

/** Repeats the addition that the release has counted under the key `sale-17`. */
export async function repeatSale({ url }: Server, path: string, body: string): Promise<void> {
  const headers = { 'content-type': 'application/add+json', 'idempotency-key': 'sale-17' }
  expect((await fetch(`${url}/${path}`, { method: 'PATCH', headers, body })).status).toBe(200)
}

/** Loads a release's PostgreSQL dump into a new database, and resolves to its address. */
export async function loaded(
  { server }: ReturnType<typeof withPostgres>,
  commit: string,
  database: string,
): Promise<string> {
  const url = server.url.replace(/postgres$/, database)
  const dump = server.file('dump.sql', await unzipped(`${commit}/postgres.sql.gz`))
  await server.run('psql', `--command=CREATE DATABASE ${database}`, server.url)
  await server.run('psql', '--single-transaction', '--set=ON_ERROR_STOP=1', '-f', dump, url)
  return url
}

/** Like `createServer`, with a clock that starts just after 0.4.0 wrote its fixtures. Keys and invitations expire. */
export function createdBackThen(options?: Parameters<typeof createServer>[0]): Promise<Server> {
  return createServer(options, { ...machineEnv, now: () => machineEnv.now() - ELAPSED_NS })
}
