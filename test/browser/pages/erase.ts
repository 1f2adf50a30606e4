import { type Client, connect } from '../../../src/client.ts'

type Database = { name: string; close(): void }

declare const indexedDB: {
  open(name: string, version: number): EventTarget & { result: Database }
  deleteDatabase(name: string): void
}

let client: Client
const databases = new Set<Database>()

const open = indexedDB.open.bind(indexedDB)
indexedDB.open = (...given) => {
  const request = open(...given)
  request.addEventListener('success', () => databases.add(request.result))
  return request
}

const driver = {
  /** Writes a note, and counts the unsent writes. The key is filled with `byte`; 0 means no encryption. */
  async signIn(url: string, token: string, byte: number): Promise<number> {
    const encryption = { key: () => new Uint8Array(32).fill(byte) }
    client = connect(url, { offline: 'app', token, ...(byte > 0 && { encryption }) })
    return driver.write()
  },
  async write(): Promise<number> {
    await client.push('notes/*', 1)
    return client.sync.state.pending
  },
  erase: (allUsers: boolean) => client.erase({ unsent: true, allUsers }),
  closeDatabases: () => databases.forEach((database) => database.close()),
  wipe: () => databases.forEach(({ name }) => indexedDB.deleteDatabase(name)),
  lastError: () => client.sync.state.lastError?.code,
}

export type EraseDriver = typeof driver

Object.assign(globalThis, { driver })
