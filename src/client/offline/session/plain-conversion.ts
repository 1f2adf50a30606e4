import { clientError } from '../../error.ts'
import { storageError } from '../error.ts'
import { type FileStore, isDraft } from '../files/file-store.ts'
import type { OfflineHost } from '../host.ts'
import { pendingIn, putRecord, recordIn, WRITE_TABLES } from '../outbox/outbox-store.ts'
import { tellTabs } from '../outbox/outbox.ts'
import { queueUnloadWrites } from '../outbox/unload-writes.ts'
import { plainName } from '../storage/names.ts'
import { Quota } from '../storage/quota.ts'
import {
  CLIENT_KEY,
  ENCRYPTED_KEY,
  type FileRow,
  STORAGE_MAP_KEY,
  type StorageMap,
  type Tables,
} from '../storage/schema.ts'
import type { Connect } from '../storage/storage.ts'
import { ownerOf, unused } from './storage-map.ts'
import { mapIn, Storages } from './storages.ts'
import { adopt, release, type Takeover, type UnsentWork } from './takeover.ts'
import type { UserStorage } from './user-storage.ts'

// Moves a device's plain data into its encrypted databases. Unsent work moves by the steps of a takeover, so a kill
// leaves it in both places at worst, and the next start repeats all steps.

/** The most passes in one try, while a tab without encryption keeps writing. */
const MAX_PASSES = 5

const ALL_TABLES = [...WRITE_TABLES, 'copies'] as const

/** The unsent work that is now durable in both storages; `clash` if a sealed write has one of its timestamps. */
type Copied = UnsentWork | 'clash' | undefined

/** @param isLockLost ends the conversion, since what it has read is outdated once another tab has converted too */
export async function convertToEncrypted(
  host: OfflineHost,
  connect: Record<'plain' | 'sealed', (name: string) => Connect>,
  isLockLost: () => boolean,
): Promise<void> {
  const assertLocked = (): void => {
    if (isLockLost()) throw storageError('the conversion has lost its lock')
  }
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const plain = new Storages(
      { ...host, name: plainName(host.name) },
      (write) => write(),
      connect.plain,
    )
    const sealed = new Storages(host, (write) => write(), connect.sealed)
    for (const storages of [plain, sealed]) storages.beforeTransaction = assertLocked
    try {
      if (await moveAll(host, plain, sealed)) return
    } catch (error) {
      if (storageError(error).code !== 'SKERRY_WRITES_UNSENT') throw error
    } finally {
      await Promise.all([plain.close(), sealed.close()])
    }
  }
  throw new Error('a tab without encryption keeps writing; close it')
}

/** Resolves to false if a tab without encryption has started meanwhile. */
async function moveAll(host: OfflineHost, plain: Storages, sealed: Storages): Promise<boolean> {
  const { platform, status, name: base } = host
  const first = plain.named(plainName(base))
  const map = await plain.readMap()
  // The first storage is erased first, so that its client record shows whether a tab has started since.
  const sources = [...new Set([first.name, ...Object.values(map)])].map((name) => plain.named(name))
  let targets: UserStorage[] = []
  const quota = new Quota(platform, status, () => [...sources, ...targets])
  // Copy for all users before any purge, since two of them may share the bytes of a file.
  const copied = await quota.run(async () => {
    targets = await sealed.named(base).storage.changeShared(async (tables) => {
      const { places, targetOf } = merged(await mapIn(tables), map, base)
      tables.storageMap.put({ key: STORAGE_MAP_KEY, places })
      return sources.map(({ name }) => sealed.named(targetOf.get(name) ?? unused(places, base)))
    })
    const works: Copied[] = []
    for (const [at, from] of sources.entries()) works.push(await copy(host, from, targets[at]!))
    // Until here, a device that lacks the room can still deliver its work without the option.
    await first.storage.changeShared(async ({ records }) => records.put({ key: ENCRYPTED_KEY }))
    return works
  })
  for (const [at, from] of sources.entries()) {
    const work = copied[at]
    if (work === 'clash') continue
    await eraseCopied(from, work)
    tellTabs(platform, from.name, 'erased')
    tellTabs(platform, targets[at]!.name)
  }
  if (copied.includes('clash')) {
    // Only a running client can deliver the write that is in the way.
    platform.globals.console?.warn(
      'Skerry: writes of a tab without encryption wait for a later start',
    )
    return true
  }
  let isDone = false
  await first.storage.purge(['record'], async (tables) => {
    const names = Object.values(await mapIn(tables))
    isDone =
      !(await tables.client.get(CLIENT_KEY)) &&
      names.every((name) => sources.includes(plain.named(name)))
    if (isDone) tables.storageMap.delete(STORAGE_MAP_KEY)
  })
  return isDone
}

/**
 * Erases a plain storage. Its client record goes first, which stops open tabs from finishing a file whose bytes are gone.
 * @throws SKERRY_WRITES_UNSENT if it has unsent work that was not copied
 */
async function eraseCopied(
  { storage, files }: UserStorage,
  work: UnsentWork | undefined,
): Promise<void> {
  const copied = new Set(work && namesOf(work))
  const assertCopied = async (tables: Tables): Promise<void> => {
    const refused = (await tables.refused.all()).map(({ write }) => write)
    const { length } = namesOf({
      writes: [...(await pendingIn(tables)), ...refused],
      files: (await tables.files.all()).filter(({ isUnsent }) => isUnsent),
      claims: await tables.claims.all(),
    }).filter((name) => !copied.has(name))
    if (length > 0) throw clientError('WRITES_UNSENT', length)
  }
  let rows: FileRow[] = []
  await storage.purge(WRITE_TABLES, async (tables) => {
    await assertCopied(tables)
    rows = await tables.files.all()
    tables.client.delete(CLIENT_KEY)
  })
  await files.eraseBytes(rows)
  await storage.erase(async (tables) => {
    // A tab that has started since may have written.
    if (await tables.client.get(CLIENT_KEY)) throw clientError('WRITES_UNSENT', 1)
    await assertCopied(tables)
    return new Set()
  })
}

function namesOf({
  writes,
  files,
  claims,
}: Pick<UnsentWork, 'writes' | 'files' | 'claims'>): string[] {
  return [
    ...writes.map(({ outbox, stamp }) => `${outbox} ${stamp}`),
    ...files.flatMap(({ key, paths }) => [key, ...paths.map((path) => `${key} ${path}`)]),
    ...claims.map(({ key }) => key),
  ]
}

/** Adds the users of the plain map to the sealed one. The two may have numbered their storages differently. */
function merged(sealed: StorageMap, plain: StorageMap, base: string) {
  const places = { ...sealed }
  const targetOf = new Map<string, string>()
  for (const name of new Set(Object.values(plain))) {
    const keys = Object.keys(plain).filter((key) => plain[key] === name && key !== 'last')
    const owner = keys.find((key) => key[0] === 'h')
    // Users who sign in by a cookie share the empty token, so a token must not lead into another owner's storage.
    const byToken = keys
      .map((key) => places[key])
      .find((each) => each && !(owner && (ownerOf(places, each) || each === places['h'])))
    const target = (owner && places[owner]) ?? byToken ?? unused(places, base)
    for (const key of keys) places[key] ??= target
    if (plain['last'] === name) places['last'] = target
    targetOf.set(name, target)
  }
  return { places, targetOf }
}

/** Copies one user's data. */
async function copy(
  { platform }: OfflineHost,
  from: UserStorage,
  into: UserStorage,
): Promise<Copied> {
  await queueUnloadWrites(from.storage)
  const takeover: Takeover = {
    platform,
    author: undefined,
    taker: undefined,
    isDevice: false,
    takesAll: true,
    keepsRefused: true,
  }
  const {
    work,
    record,
    entries,
    landed,
    overruled,
    conflicts,
    report,
    roles,
    spareFiles,
    setAside,
  } = await from.storage.change(ALL_TABLES, async (tables) => ({
    record: await recordIn(tables),
    entries: await tables.copies.all(),
    landed: (await tables.outbox.all()).filter((row) => row.landed),
    overruled: await tables.overruled.all(),
    conflicts: await tables.conflicts.all(),
    setAside: await tables.setAside.all(),
    report: await tables.report.all(),
    roles: await tables.roles.all(),
    spareFiles: (await tables.files.all()).filter((row) => !row.isUnsent && !isDraft(row)),
    work: await release(tables, takeover),
  }))
  for (const row of [...(work?.files ?? []), ...spareFiles])
    await copyFile(row, from.files, into.files)
  await into.storage.change(ALL_TABLES, async (tables) => {
    const own = await recordIn(tables)
    const [mark, delivered] = [max(own.mark, record.mark), max(own.delivered, record.delivered)]
    putRecord(tables, { ...own, mark, delivered, offset: record.offset || own.offset })
    for (const row of overruled) tables.overruled.put(row)
    for (const row of setAside) tables.setAside.put(row)
    for (const row of conflicts) tables.conflicts.put(row)
    for (const row of report) if (!(await tables.report.get(row.key))) tables.report.put(row)
    // Two sets of saved entries can't be mixed. The node has whatever the encrypted one lacks.
    if ((await tables.copies.all()).length > 0) return
    for (const row of entries) tables.copies.put(row)
    for (const row of roles) tables.roles.put(row)
    for (const row of landed)
      if (!(await tables.outbox.get(row.key)))
        tables.outbox.put({ client: record.client, outbox: record.client, ...row })
  })
  await into.lists.add(await from.lists.read())
  if (work === undefined) return undefined
  const isAdopted = await into.storage.change(WRITE_TABLES, async (tables) => {
    const files: FileRow[] = []
    for (const row of work.files) {
      const { id, isCached = false } = (await tables.files.get(row.key)) ?? row
      files.push({ ...row, id, isCached })
    }
    return adopt(tables, { ...work, files }, takeover)
  })
  return isAdopted ? work : 'clash'
}

/** Seals the bytes of a file, unless these are lost or were copied before. */
async function copyFile(row: FileRow, from: FileStore, into: FileStore): Promise<void> {
  const { file, isUnsent, atMs, isUnreferenced = false } = row
  const known = await into.row(file.$file)
  if (known === undefined || (isUnsent && !known.isUnsent)) {
    const content = await from.read(row).catch((error: unknown) => {
      const isLost =
        storageError(error).code === 'SKERRY_FILE_DAMAGED' ||
        (error as Error).name === 'NotFoundError'
      if (isUnsent && !isLost) throw error
    })
    if (content) await (isUnsent ? into.put(file, content) : into.cache(file, content))
    // An open tab has delivered or replaced the file, so the next pass must look again.
    else if (isUnsent && (await from.row(file.$file))?.id !== row.id)
      throw clientError('WRITES_UNSENT', 1)
  }
  await into.update([file.$file], ({ paths }) => ({
    atMs,
    isUnreferenced,
    paths: [...new Set([...paths, ...row.paths])],
  }))
}

function max(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}
