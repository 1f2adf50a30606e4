import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { Client, type ClientOptions, connect, sqliteStorage } from '../../../src/client.ts'
import { Cipher, type WrappedKey } from '../../../src/client/offline/encryption/cipher.ts'
import {
  type Engine,
  MemoryEngine,
  type TableName,
} from '../../../src/client/offline/storage/engine.ts'
import { toText } from '../../../src/client/offline/storage/text.ts'
import { system } from '../../../src/client/system.ts'
import { deviceStorageSuite } from '../../../src/testing/device-storage.ts'
import { scratchDir } from '../../cli/command.ts'
import { arrives, tokenOf } from '../../features/files/scene.ts'
import { markersIn } from '../../support/markers.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { article, ARTICLES, KEPT, stockedNode } from './catalogue.ts'
import { KEY, sealed } from './sealed.ts'
import { sqlDatabase } from './sql-database.ts'
import { dataOf, NOWHERE, tablet } from './tablet.ts'
import { loadFrozen } from './frozen.ts'

const ON = { encryption: KEY }
const WRONG = { encryption: { key: () => new Uint8Array(32).fill(8) } }
const SEALED = 'skerry-encrypted app'
const PHOTO = 'marker-of-the-photo'
const failure = (name: string) => ({ code: `SKERRY_${name}` })

class Database extends MemoryEngine {
  override readonly lasts = true
  table(name: TableName) {
    return this.rows[name] as Map<string | number, Record<string, unknown>>
  }
  get text(): string {
    return toText(Object.values(this.rows).map((rows) => [...rows.values()]))
  }
}

/** A device whose tabs share databases in memory. */
class Phone {
  readonly databases = new Map<string, Database>()

  /** @param before runs before each write transaction, and may fail it */
  storage(before?: (name: string) => unknown) {
    return async (name: string): Promise<Engine> => {
      const database = this.databases.get(name) ?? new Database()
      this.databases.set(name, database)
      const read: Engine['read'] = async (names, step) => {
        if (this.databases.get(name) !== database)
          throw new DOMException('cleared', 'InvalidStateError')
        return database.change(names, step)
      }
      const change: Engine['change'] = async (names, step) => {
        await before?.(name)
        return read(names, step)
      }
      return { lasts: true, read, change, close: () => undefined }
    }
  }

  open(options: ClientOptions = {}, url = NOWHERE): Client {
    const client = connect(url, {
      WebSocket,
      offline: 'app',
      storage: this.storage(),
      ...options,
    })
    onTestFinished(async () => void (await client.close()))
    return client
  }

  /** Writes a report with a photo while offline. */
  async report(name: string, options: ClientOptions = {}) {
    const client = this.open(options)
    const photo = await client.files.put(new Blob([PHOTO, name]))
    await client.set(`reports/${name}`, photo)
    await client.close()
  }

  /** Lists the unsent reports, and checks their photos. */
  async reports(options: ClientOptions): Promise<string[]> {
    const client = this.open(options)
    const found = await client.list<never>('reports/*')
    for (const { path, index, data } of found)
      expect(await (await client.files.get(path, data)).text()).toBe(PHOTO + index)
    expect(client.sync.state.files.unsent).toBe(found.length)
    expect(await client.close()).toBe(found.length)
    return found.map(({ index }) => index).sort()
  }

  get text(): string {
    return Array.from(this.databases.values(), ({ text }) => text).join()
  }

  get hasPlainText(): boolean {
    return ['reports/', btoa(PHOTO).slice(0, -4)].some((marker) => this.text.includes(marker))
  }
}

describe('an encrypted file', () => {
  const directory = mkdtempSync(`${tmpdir()}/sealed-`)
  afterAll(() => rmSync(directory, { recursive: true, force: true }))
  deviceStorageSuite({ test, storage: sealed({ directory }) })
})

describe('an encrypted custom storage', () =>
  deviceStorageSuite({ test, storage: sealed({ storage: new Phone().storage() }) }))

test('each sealing has a new nonce, and opens only at its place and with its key', async () => {
  const [cipher, other] = [
    await Cipher.create(system, KEY.key()),
    await Cipher.create(system, KEY.key()),
  ]
  const plain = new Uint8Array([1, 2, 3])
  const [first, second] = [cipher.seal(['a', 0], plain), cipher.seal(['a', 0], plain)]
  expect(first.subarray(0, 24)).not.toEqual(second.subarray(0, 24))
  expect(cipher.open(['a', 0], first)).toEqual(plain)
  expect(cipher.open(['a', '0'], first)).toBeUndefined()
  expect(other.open(['a', 0], first)).toBeUndefined()
  expect(other.name(['a'])).not.toBe(cipher.name(['a']))
})

describe('the key', () => {
  test.each([
    {},
    null,
    { key: KEY.key() },
    { ...KEY, passphrase: () => 'a' },
    { password: () => 'a' },
  ])('is refused in a wrong form (%#)', (encryption) => {
    expect(() => new Phone().open({ encryption } as never)).toThrow("option 'encryption'")
  })

  test('needs offline mode, and a durable storage', async () => {
    expect(() => connect(NOWHERE, { WebSocket, ...ON })).toThrow('it needs offline')
    const globals = {
      get indexedDB() {
        throw new DOMException('blocked', 'SecurityError')
      },
    }
    const client = new Client(NOWHERE, { WebSocket, offline: 'app', ...ON }, { ...system, globals })
    await expect(client.set('a', 1)).rejects.toMatchObject(failure('CLIENT_PLATFORM_LACKS'))
    await client.close()
  })

  test.each([
    ['ENCRYPTION_KEY_WRONG', WRONG],
    ['ENCRYPTION_KEY_UNAVAILABLE', { encryption: { key: () => new Uint8Array(16) } }],
    ['ENCRYPTION_KEY_UNAVAILABLE', { encryption: { passphrase: () => '' } }],
    ['STORAGE_ENCRYPTED', {}],
  ])('if wrong or missing, fails calls with %s and destroys nothing', async (code, options) => {
    const phone = new Phone()
    await phone.report('a', ON)
    const client = phone.open(options)
    await expect(client.list('reports/*')).rejects.toMatchObject(failure(code))
    await expect(client.set('reports/b', 1)).rejects.toMatchObject(failure(code))
    await expect(client.files.put(new Blob([PHOTO]))).rejects.toMatchObject(failure(code))
    await expect(client.erase({ unsent: true })).rejects.toMatchObject(failure(code))
    expect(phone.hasPlainText).toBe(false)
    expect(await phone.reports(ON)).toEqual(['a'])
  })

  test('is needed to be online, and for watches and conditional writes', async () => {
    const [node, phone] = [await runningNode(), new Phone()]
    await node.state.set('visits/a', 1)
    await phone.report('a', ON)
    const send = vi.spyOn(WebSocket.prototype, 'send')
    onTestFinished(() => send.mockRestore())
    const key = vi.fn(WRONG.encryption.key)
    const [plain, client] = [
      phone.open({}, node.url),
      phone.open({ encryption: { key } }, node.url),
    ]
    const [, watch] = [plain, client].map((each) => each.watch('visits/a'))
    for (const [each, code] of [
      [plain, 'STORAGE_ENCRYPTED'],
      [client, 'ENCRYPTION_KEY_WRONG'],
    ] as const) {
      await expect
        .poll(() => each.sync.state)
        .toMatchObject({ rights: {}, lastError: failure(code) })
      await expect(each.sync.caughtUp()).rejects.toMatchObject(failure(code))
      await expect(each.set('visits/a', 2, { ifMatch: '*' })).rejects.toMatchObject(failure(code))
      expect(each.sync.state.online).toBe(false)
    }
    expect(JSON.stringify(send.mock.calls)).not.toContain('visits/')
    await plain.close()
    key.mockImplementation(KEY.key)
    await expect.poll(() => watch!.value).toMatchObject({ data: 1 })
  })

  test('is asked for again after its function has thrown', async () => {
    const [phone, cause] = [new Phone(), new Error('the phone is locked')]
    await phone.report('a', ON)
    const key = vi.fn<() => Promise<Uint8Array>>().mockRejectedValue(cause)
    const client = phone.open({ encryption: { key } })
    await expect(client.get('reports/a')).rejects.toMatchObject({ cause })
    key.mockResolvedValue(KEY.key())
    await expect
      .poll(() => client.sync.state)
      .toMatchObject({ encrypted: true, pending: 1, stranded: [] })
    expect(key).not.toHaveBeenCalledWith({ isNew: true })
  })

  test.each<[string, (client: Client) => Promise<unknown>]>([
    ['a read of the node', (client) => client.get('visits/a')],
    ['a write', (client) => client.set('visits/a', 1)],
    ['a conditional write', (client) => client.set('visits/a', 1, { ifNoneMatch: '*' })],
    ['caughtUp()', (client) => client.sync.caughtUp()],
  ])('is asked for again by %s, just after a wrong one', async (_, call) => {
    const [node, phone] = [await runningNode(), new Phone()]
    await phone.report('a', ON)
    const key = vi.fn(WRONG.encryption.key)
    const client = phone.open({ encryption: { key } }, node.url)
    await expect
      .poll(() => client.sync.state)
      .toMatchObject({ rights: {}, lastError: failure('ENCRYPTION_KEY_WRONG') })
    await expect(call(client)).rejects.toMatchObject(failure('ENCRYPTION_KEY_WRONG'))
    key.mockImplementation(KEY.key)
    await call(client)
  })

  test('is asked for again by a call that comes while a wrong one is checked', async () => {
    const phone = new Phone()
    await phone.report('a', ON)
    const client = phone.open({
      encryption: { key: vi.fn(KEY.key).mockImplementationOnce(WRONG.encryption.key) },
    })
    const read = new Promise((resolve) => {
      const unwrap = vi.spyOn(Cipher, 'unwrap').mockImplementation((...given) => {
        unwrap.mockRestore()
        resolve(client.get('reports/a'))
        return Cipher.unwrap(...given)
      })
    })
    expect(await read).toMatchObject({ path: 'reports/a' })
  })

  test("is removed by the last user's erase, and their other tab can't write with it", async () => {
    const phone = new Phone()
    for (const token of ['ada', 'bob']) await phone.report(token, { ...ON, token })
    await phone.open({ ...ON, token: 'ada' }).erase({ unsent: true })
    await expect(phone.open(WRONG).get('a')).rejects.toMatchObject(failure('ENCRYPTION_KEY_WRONG'))
    expect(await phone.reports({ ...ON, token: 'bob' })).toEqual(['bob'])
    const other = phone.open({ ...ON, token: 'bob' })
    await other.get('reports/bob')
    await phone.open({ ...ON, token: 'bob' }).erase({ unsent: true })
    await expect(other.set('a', 1)).rejects.toThrow(/erased|closed/)
    await phone.report('sue', { ...WRONG, token: 'sue' })
    expect(await phone.reports({ ...WRONG, token: 'sue' })).toEqual(['sue'])
  })

  test("stays at an erase while another user's tab is open, though that has stored nothing", async () => {
    const phone = new Phone()
    await phone.report('ada', { ...ON, token: 'ada' })
    const other = phone.open({ ...ON, token: 'bob' })
    await expect.poll(() => other.sync.state.ready).toBe(true)
    await phone.open({ ...ON, token: 'ada' }).erase({ unsent: true })
    await other.set('reports/bob', await other.files.put(new Blob([PHOTO, 'bob'])))
    expect(await phone.reports({ ...ON, token: 'bob' })).toEqual(['bob'])
  })

  test('is not awaited by a client that closes', async () => {
    const key = vi.fn(() => new Promise<never>(() => undefined))
    const client = new Phone().open({ encryption: { key } })
    const write = client.set('a', 1).catch((error: unknown) => error)
    await expect.poll(() => key.mock.calls).toEqual([[{ isNew: true }]])
    await client.close()
    expect(await write).toMatchObject(failure('CLIENT_CLOSED'))
  })

  test('is the same for two tabs that start at once', async () => {
    const phone = new Phone()
    await Promise.all([phone.report('a', ON), phone.report('b', ON)])
    expect(await phone.reports(ON)).toEqual(['a', 'b'])
  })

  test('is stored again with the pending writes after the browser has cleared all', async () => {
    const phone = new Phone()
    const client = phone.open(ON)
    await client.set('reports/a', 1)
    phone.databases.clear()
    await client.set('reports/b', 2)
    await client.close()
    await expect(phone.open().set('a', 1)).rejects.toMatchObject(failure('STORAGE_ENCRYPTED'))
    expect(dataOf(await phone.open(ON).list('reports/*'))).toEqual({ a: 1, b: 2 })
  })

  test('is not needed to count the unsent work of all users, or to erase it', async () => {
    const phone = new Phone()
    for (const token of ['ada', 'bob']) await phone.report(token, { ...ON, token })
    const [open, client] = [phone.open({ ...ON, token: 'bob' }), phone.open(WRONG)]
    await open.get('reports/bob')
    await expect.poll(() => client.sync.state.stranded).toEqual([{ storage: 'app', unsent: 4 }])
    await expect(client.erase({ allUsers: true })).rejects.toThrow('it needs unsent')
    await client.erase({ unsent: true, allUsers: true })
    await expect(open.set('a', 1)).rejects.toThrow(/erased|closed/)
    await open.close()
    expect(phone.text).not.toContain('{')
    for (const token of ['ada', 'bob']) await phone.report('new', { ...WRONG, token })
    expect(await phone.reports({ ...WRONG, token: 'bob' })).toEqual(['new'])
  })
})

describe('damage', () => {
  test('in one copy of the key is repaired, and in both is not called a wrong key', async () => {
    const phone = new Phone()
    await phone.report('a', ON)
    const damage = (name: string) =>
      (phone.databases.get(name)!.table('record').get('wrapped key')!['salt'] = '00')
    damage(SEALED)
    expect(await phone.reports(ON)).toEqual(['a'])
    for (const name of [SEALED, 'skerry-key app']) damage(name)
    const before = phone.text
    await expect(phone.reports(ON)).rejects.toMatchObject(failure('STORAGE_DAMAGED'))
    expect(phone.text).toBe(before)
  })

  test('in a file fails with its own error, and removes nothing', async () => {
    const phone = new Phone()
    for (const name of ['a', 'b']) await phone.report(name, ON)
    const rows = phone.databases.get(`${SEALED} bytes of files`)!.table('record')
    const [a, b] = [...rows.values()].filter((row) => 'text' in row)
    const swap = () => ([a!['text'], b!['text']] = [b!['text'], a!['text']])
    swap()
    await expect(phone.reports(ON)).rejects.toMatchObject(failure('FILE_DAMAGED'))
    swap()
    expect(await phone.reports(ON)).toEqual(['a', 'b'])
  })

  test('in a write is reported until an erase, and the other writes are delivered', async () => {
    const [node, phone] = [await runningNode(), new Phone()]
    const offline = phone.open(ON)
    for (const name of ['a', 'b', 'c']) await offline.set(`sales/${name}`, 1)
    await offline.close()
    const outbox = phone.databases.get(SEALED)!.table('outbox')
    const [a, b] = outbox.values()
    b!['sealed'] = a!['sealed']
    for (const end of ['close', 'erase'] as const) {
      const client = phone.open(ON, node.url)
      await expect(client.sync.caughtUp()).rejects.toMatchObject(failure('STORAGE_DAMAGED'))
      expect(await node.state.list('sales/*')).toHaveLength(2)
      expect(dataOf(await client.list('sales/*'))).toEqual({ a: 1, c: 1 })
      expect(client.sync.state.lastError).toMatchObject(failure('STORAGE_DAMAGED'))
      await client[end]()
    }
    expect(outbox.size).toBe(0)
    await phone.open(ON, node.url).sync.caughtUp()
  })

  test("in another user's write fails caughtUp() only for a client that would deliver it", async () => {
    const grants = [{ verbs: ['read', 'write'] }]
    const node = await runningNode({ tokenFile: await tokenFileOf({ ada: grants, bob: grants }) })
    const phone = new Phone()
    const catchUp = async (user: string, device = false) => {
      const client = phone.open({ ...ON, token: tokenOf(user), device }, node.url)
      await client.sync.caughtUp()
      await client.close()
    }
    await catchUp('ada')
    phone.databases.get(SEALED)!.table('outbox').set('1', { key: '1', sealed: 'damaged!' })
    await catchUp('bob')
    await expect(catchUp('bob', true)).rejects.toMatchObject(failure('STORAGE_DAMAGED'))
  })

  test('in any row of entries ends complete lists until these are fetched again', async () => {
    const [node, phone, options] = [await runningNode(), new Phone(), { ...ON, keep: ['visits/*'] }]
    for (const name of ['a', 'b']) await node.state.set(`visits/${name}`, 1)
    const fetchAll = async () => {
      const client = phone.open(options, node.url)
      await client.sync.caughtUp()
      await client.close()
    }
    const offline = async () => {
      const client = phone.open(options)
      await expect.poll(() => client.sync.state.ready).toBe(true)
      const found = await client.list('visits/*').catch(() => undefined)
      await client.close()
      return { length: found?.length ?? 0, complete: found?.complete ?? false }
    }
    await fetchAll()
    const rows = phone.databases.get(SEALED)!.table('copies')
    const left = new Set<number>()
    for (const key of Array.from(rows.keys())) {
      rows.get(key)!['sealed'] = 'damaged!'
      const { length, complete } = await offline()
      expect(complete).toBe(false)
      left.add(length)
      await fetchAll()
      expect(await offline()).toEqual({ length: 2, complete: true })
    }
    expect(left).toContain(1)
  })
})

describe.each([{}, ON])('an erase while another tab puts a photo (%#)', (options) => {
  test.each(['finishes', 'is too late'])('leaves no half of it if the put %s', async (outcome) => {
    const phone = new Phone()
    const hasBytes = () => phone.text.includes('"text"')
    let resume = (): void => undefined
    const paused = new Promise<void>((resolve) => (resume = resolve))
    const other = phone.open({ ...options, storage: phone.storage(() => hasBytes() && paused) })
    const put = other.files.put(new Blob([PHOTO]))
    const ended = put.catch((error: unknown) => error)
    await expect.poll(hasBytes).toBe(true)
    // The erase turns to the fetched files once it has removed the bytes of the device's own.
    const storage = phone.storage(
      (name) => outcome === 'finishes' && name.endsWith('fetched files') && (resume(), ended),
    )
    const erase = phone.open({ ...options, storage }).erase()
    if (outcome === 'finishes') {
      await expect(erase).rejects.toMatchObject(failure('WRITES_UNSENT'))
      await other.set('reports/a', await put)
      expect(await (await other.files.get('reports/a', await put)).text()).toBe(PHOTO)
    } else {
      await erase
      const wereBytesLeft = hasBytes()
      resume()
      expect(wereBytesLeft).toBe(false)
      expect(await ended).toMatchObject(failure('CLIENT_ERASED'))
    }
  })
})

describe('a plain storage', () => {
  test.each(['a directory', 'SQLite'])(
    'in %s is converted offline, and leaves no plain text',
    async (kind) => {
      const write = () => {
        throw new Error('closed')
      }
      const node = await runningNode({ filters: { 'prices/*': { write } } })
      await node.state.set('visits/marker-of-the-path', { text: 'marker-of-the-entry', left: 5 })
      const directory = scratchDir()
      const database = kind === 'SQLite' ? sqlDatabase(`${directory}/app.db`) : undefined
      onTestFinished(() => database?.close())
      const { start, visit } = tablet({
        keep: ['visits/*'],
        directory,
        ...(database && { storage: sqliteStorage(database) }),
      })
      let client = await visit(node)
      await client.set('prices/tea', 'marker-of-the-refusal').catch(() => undefined)
      client = await start()
      const photo = await client.files.put(new Blob([PHOTO.repeat(15_000)]))
      await client.set('reports/a', photo)
      await client.add('visits/marker-of-the-path', { left: -1 })
      expect(client.sync.state.encrypted).toBe(false)
      const markers = [
        photo.$file,
        ...['path', 'entry', 'refusal', 'photo'].map((what) => `marker-of-the-${what}`),
      ]
      expect(markersIn(directory, markers)).toEqual(markers)

      client = await start(undefined, ON)
      expect(await client.list('visits/*')).toMatchObject([{ data: { left: 4 } }])
      await expect
        .poll(() => client.sync.state)
        .toMatchObject({ encrypted: true, complete: true, pending: 2, refused: [{}] })
      await client.close()
      expect(markersIn(directory, markers)).toEqual([])
      await visit(node, ON)
      await arrives(node, 'reports/a', photo)
      expect(await node.state.list('visits/*')).toMatchObject([{ data: { left: 4 } }])
    },
  )

  test('keeps the work of each user if its conversion is killed before any transaction', async () => {
    for (let limit = 0, isDone = false; !isDone; limit++) {
      const phone = new Phone()
      for (const token of ['ada', 'bob']) await phone.report(token, { token })
      let left = limit
      const storage = phone.storage(() => left-- > 0 || Promise.reject(new Error('killed')))
      const killed = phone.open({ ...ON, storage, token: 'ada' })
      isDone = await killed.get('reports/ada').then(Boolean, () => false)
      await killed.close()
      for (const token of ['bob', 'ada'])
        expect(await phone.reports({ ...ON, token })).toEqual([token])
      expect(phone.hasPlainText).toBe(false)
    }
  })

  test('keeps what an open tab writes during the conversion', async () => {
    const phone = new Phone()
    await phone.report('a')
    const old = phone.open()
    await old.get('reports/a')
    let written: Promise<unknown> | undefined
    const write = async () => old.set('reports/b', await old.files.put(new Blob([PHOTO, 'b'])))
    const storage = phone.storage((name) => name.endsWith('of files') && (written ??= write()))
    expect(await phone.reports({ ...ON, storage })).toEqual(['a', 'b'])
    await expect(old.set('reports/c', 1)).rejects.toThrow(/erased|closed/)
    expect(phone.hasPlainText).toBe(false)
  })

  test('does not let an open tab finish a file whose bytes it has erased', async () => {
    const phone = new Phone()
    const chunks = () => phone.databases.get('skerry app bytes of files')?.table('record').size ?? 0
    let resume = (): void => undefined
    const paused = new Promise<void>((resolve) => (resume = resolve))
    const old = phone.open({ storage: phone.storage(() => chunks() > 1 && paused) })
    const put = old.files.put(new Blob([PHOTO])).catch((error: unknown) => error)
    await expect.poll(chunks).toBe(2)
    const storage = phone.storage(() => chunks() < 2 && (resume(), put))
    await phone.open({ ...ON, storage }).set('a', 1)
    expect(await put).toMatchObject(failure('CLIENT_ERASED'))
  })

  test('keeps a write that has the timestamp of an encrypted one for a later start', async () => {
    const [node, phone] = [await runningNode(), new Phone()]
    await phone.report('a', ON)
    await loadFrozen('f2f22282', 'report', phone.storage())
    const [key] = phone.databases.get(SEALED)!.table('outbox').keys()
    const outbox = phone.databases.get('skerry app')!.table('outbox')
    const [write] = outbox.values()
    outbox.clear()
    outbox.set(key!, { ...write, key, stamp: BigInt(`0x${key}`) })
    for (const count of [1, 2]) {
      const client = phone.open(ON, node.url)
      await client.sync.caughtUp()
      await client.close()
      expect(await node.state.list('reports/*')).toHaveLength(count)
    }
    expect(phone.hasPlainText).toBe(false)
  })

  test('keeps an unsent file that is temporarily unreadable', async () => {
    const phone = new Phone()
    await phone.report('a')
    const read = () => Promise.reject(new Error('I/O error'))
    const storage = async (name: string) => ({
      ...(await phone.storage()(name)),
      ...(name === 'skerry app bytes of files' && { read }),
    })
    const client = phone.open({ ...ON, storage })
    const outcome = await client.get('reports/a').catch(String)
    await client.close()
    expect(await phone.reports(ON)).toEqual(['a'])
    expect(outcome).toContain('I/O error')
    expect(phone.hasPlainText).toBe(false)
  })

  test('stays usable if there is no room to convert it', async () => {
    const phone = new Phone()
    await phone.report('a')
    const storage = phone.storage(
      (name) => name === `${SEALED} bytes of files` && Promise.reject(new Error('quota')),
    )
    const client = phone.open({ ...ON, storage })
    await expect(client.set('b', 1)).rejects.toThrow('free some space')
    await client.close()
    expect(await phone.reports({})).toEqual(['a'])
  })

  test.each(['26987e77', 'f2f22282'] as const)(
    'that release %s fills later goes to the right user',
    async (release) => {
      const phone = new Phone()
      for (const token of ['ada', 'bob']) await phone.report(token, { ...ON, token })
      await loadFrozen(release, 'beside encrypted', phone.storage())
      expect(phone.hasPlainText).toBe(true)
      expect(await phone.reports({ ...ON, token: 'ada' })).toEqual(['ada'])
      expect(await phone.reports({ ...ON, token: 'bob' })).toEqual(['bob', 'late'])
      expect(phone.hasPlainText).toBe(false)
    },
  )
})

test('stored indexes are sealed, and damage in one or in a block gives no wrong answer', async () => {
  const [node, phone, options] = [await stockedNode(), new Phone(), { ...ON, keep: [KEPT] }]
  const find = async (client: Client) => dataOf(await client.list(KEPT, { where: { code: 'c7' } }))
  const engine = await sealed({ storage: phone.storage() })('skerry app')
  const database = phone.databases.get(SEALED)!
  const wrapped = database.table('record').get('wrapped key') as unknown as WrappedKey
  const cipher = (await Cipher.unwrap(system, KEY.key(), wrapped))!
  for (const field of ['tuples', 'lines']) {
    const rows = async () => {
      const all = await engine.read(['copies'], ({ copies }) => copies.all())
      return (all as Record<string, string>[]).filter((row) =>
        /articles\/7"/.test(row[field] ?? ''),
      )
    }
    const online = phone.open(options, node.url)
    await online.sync.caughtUp()
    await find(online)
    await expect.poll(rows, { interval: 500 }).not.toEqual([])
    await online.close()
    expect(phone.text).not.toContain('articles/')
    const key = cipher.name([SEALED, 'copies', (await rows())[0]!['pattern']!])
    database.table('copies').get(key)!['sealed'] = 'damaged!'

    const client = phone.open(options)
    if (field === 'tuples') expect(await find(client)).toEqual({ 7: article(7) })
    else {
      await expect(find(client)).rejects.toMatchObject(failure('OFFLINE'))
      await expect.poll(() => client.sync.state.complete).toBe(false)
    }
    await client.close()
  }
  const client = phone.open(options, node.url)
  await client.sync.caughtUp()
  expect(await client.list(KEPT)).toHaveLength(ARTICLES)
})

test('encrypted work under another address is reported', async () => {
  const { start } = tablet({ offline: true, ...ON })
  await (await start()).set('a', 1)
  const { sync } = await start(undefined, { offline: 'named' })
  await expect
    .poll(() => sync.state.stranded)
    .toEqual([{ storage: `ws://${NOWHERE}/_skerry/live`, unsent: 1 }])
})
