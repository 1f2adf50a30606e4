import { expect, onTestFinished, vi } from 'vitest'
import type { FileReference, Server, ServerOptions } from '../../../src/index.ts'
import { connected } from '../../client/connected.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { PATIENT, photo, tokenOf } from './scene.ts'

const on = (...paths: string[]) => [{ verbs: ['read', 'write'], paths }]

/** The options of a node where the clerk may read the invoices, and the guest may not. */
export async function officeOptions(): Promise<ServerOptions> {
  return { tokenFile: await tokenFileOf({ clerk: on('invoices/**'), guest: on('notes/*') }) }
}

export function signedIn({ url }: Server, name: 'clerk' | 'guest') {
  return connected(url, { token: tokenOf(name) })
}

export function references(prefix: string, count: number, file: FileReference) {
  return Array.from({ length: count }, (_, at) => {
    return { op: 'set' as const, path: `${prefix}${at}`, data: { file } }
  })
}

/** Waits until this many files have claims that are not granted. */
export async function awaitedFiles(node: Server, count: number): Promise<void> {
  await expect.poll(() => node.status().fileTransfers?.awaited, PATIENT).toBe(count)
}

/** Stores a new file that this many invoices refer to. */
export async function sharedLogo(node: Server, count: number): Promise<FileReference> {
  const logo = await node.putFile(photo(100).blob)
  await node.state.batch(references(`invoices/${count}/`, count, logo))
  await awaitedFiles(node, 0)
  return logo
}

/** Counts the metadata records that a node reads, and its commits of file records, while `job` runs. */
export async function fileWork({ store }: Server, job: () => Promise<unknown>) {
  const work = { records: 0, commits: 0 }
  const notes = store.notes.bind(store)
  const scanNotes = store.scanNotes.bind(store)
  const saveNotes = store.saveNotes.bind(store)
  let unsaved = 0
  const spies = [
    vi.spyOn(store, 'notes').mockImplementation(async (prefix) => {
      const records = await notes(prefix)
      work.records += records.length
      return records
    }),
    vi.spyOn(store, 'scanNotes').mockImplementation(async function* (...given) {
      for await (const records of scanNotes(...given)) {
        work.records += records.length
        yield records
      }
    }),
    // Saves that wait at the same time share a commit.
    vi.spyOn(store, 'saveNotes').mockImplementation((records) => {
      if (!records[0]!.name.startsWith('files/')) return saveNotes(records)
      if (unsaved++ === 0) work.commits++
      return saveNotes(records).finally(() => unsaved--)
    }),
  ]
  const restore = () => spies.forEach((spy) => spy.mockRestore())
  onTestFinished(restore)
  await job()
  restore()
  return work
}

/** Expects the clerk's ten new references to take the same work, whichever of these many entries have the file. */
export async function expectFlatReferences(node: Server, few: number, many: number): Promise<void> {
  const clerk = signedIn(node, 'clerk')
  async function workBeside(count: number) {
    const logo = await sharedLogo(node, count)
    return fileWork(node, async () => {
      await clerk.batch(references(`invoices/${count}/new`, 10, logo))
      await awaitedFiles(node, 0)
    })
  }
  const work = await workBeside(few)
  expect(work.commits).toBe(1)
  const { commits, records } = await workBeside(many)
  expect(commits).toBe(1)
  // On PostgreSQL, a server's own rounds read a few records meanwhile. A search would read one for each entry.
  expect(records).toBeLessThan(work.records + few)
}
