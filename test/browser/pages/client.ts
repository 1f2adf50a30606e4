import * as skerry from '../../../src/client.ts'
import { load } from './dump.ts'

// The page of client.test.ts: an application that uses skerry/client, driven from outside.

/** Data without bigints, which can't leave the page. */
type Shown = { path: string; data: unknown; created: string; pending: boolean }

let client: skerry.Client
const states: skerry.SyncState[] = []
const watched = new Map<string, skerry.Watch<unknown>>()

function shown(value: unknown): Shown[] | null | undefined {
  if (value === undefined || value === null) return value
  const entries = (Array.isArray(value) ? value : [value]) as skerry.Entry[]
  return entries.map(({ path, data, created, pending = false }) => {
    return { path, data, created: `${created}`, pending }
  })
}

/** What the test calls in the page. */
const driver = {
  load,
  connect: (host: string, offline: boolean | string, token?: string) => {
    client = skerry.connect(host, { offline, ...(token !== undefined && { token }) })
    states.splice(0, Infinity, client.sync.state)
    client.sync.subscribe((state) => states.push(state))
  },
  /** All states that were shown since. */
  states: () => states.map(({ online, pending, ready }) => ({ online, pending, ready })),
  erase: (unsent: boolean) => client.erase({ unsent }),
  watch: (path: string) => void watched.set(path, client.watch(path)),
  value: (path: string) => shown(watched.get(path)!.value),
  live: (path: string) => watched.get(path)!.live,
  set: (path: string, data: unknown) => client.set(path, data),
  push: (glob: string, data: unknown) => client.push(glob, data),
  patch: (path: string, changes: object) => client.patch(path, changes),
  delete: (path: string) => client.delete(path),
  list: async (glob: string) => shown(await client.list(glob)),
  get: async (path: string) => shown(await client.get(path)),
  /** The code of the error that a read ends with. */
  refusal: (path: string) =>
    client.get(path).then(
      () => undefined,
      (error: unknown) => (error as skerry.ClientError).code,
    ),
  state: () => {
    const { online, pending, lastError, refused } = client.sync.state
    return { online, pending, refused: refused.length, lastError: lastError?.code }
  },
  conflicts: () => client.sync.state.conflicts,
  dismissConflicts: () => client.sync.dismiss('**', 'conflicts'),
  keep: (name: string) => client.sync.keep(name, [`${name}/*`]),
  release: (name: string) => client.sync.release(name),
  caughtUp: () => client.sync.caughtUp(),
  /** The names of the complete lists, and the number of their missing files. */
  kept: () => {
    const { kept = {}, files } = client.sync.state
    return [
      Object.keys(kept)
        .filter((name) => kept[name]!.complete)
        .join(),
      files.missing,
    ]
  },
  photos: async (glob: string) => {
    const entries = await client.list<{ photo: skerry.FileReference }>(glob, { orderBy: '$path' })
    return Promise.all(
      entries.map(async ({ path, data }) => (await client.files.get(path, data.photo)).text()),
    )
  },
  storage: () => client.sync.state.storage,
  failure: (path: string, data: unknown) =>
    client.set(path, data).then(
      () => undefined,
      (error: unknown) => [(error as skerry.ClientError).code, client.sync.state.lastError?.code],
    ),
}

export type ClientDriver = typeof driver

Object.assign(globalThis, { driver })
