/** A node, a device and its model, with the checks that hold between the steps of a program. */
import { expect, onTestFailed, vi } from 'vitest'
import type { Client, ClientError, FileReference, SyncState, Watch } from '../../../src/client.ts'
import { Random } from '../../../src/sim/random.ts'
import { type Answer, assertAnswer, describeRead, type Expectation, type Read } from './answers.ts'
import { type Data, folderAt, isConditional, ITEMS, MARK, mayRead } from './app.ts'
import { Browser, isLate, type Tab, type TabKind } from './browser.ts'
import { Copy, type FileDuties } from './copy.ts'
import { type Change, Office } from './office.ts'
import { select } from './queries.ts'

/** True for a lost connection, and for what the node refuses. The reports of writes are judged by themselves. */
function isUsual({ code, status }: ClientError): boolean {
  return (
    /^SKERRY_(CLIENT_UNREACHED|CONNECTION_LOST|PATCH_INVALID)$/.test(code) ||
    (status > 400 && status < 500)
  )
}

const DEADLINE_MS = 60_000

/** Repeats a check until it passes. */
function until(check: () => unknown): Promise<unknown> {
  return vi.waitFor(check, { interval: 20, timeout: DEADLINE_MS })
}

/** Waits until the sync state of each tab meets a condition. */
export async function untilAll(
  tabs: readonly Tab[],
  isMet: (state: SyncState) => boolean,
): Promise<void> {
  const areMet = () => tabs.every(({ client }) => isMet(client.sync.state))
  await vi.waitUntil(areMet, { interval: 5, timeout: DEADLINE_MS })
}

export function ask(client: Client, { kind, target, query }: Read): Promise<Answer> {
  if (kind === 'get') return client.get<Data>(target)
  return kind === 'list' ? client.list<Data>(target, query as never) : client.count(target, query)
}

/** Asks by a path that does not refer to the file, so that only the device can answer. */
export function hasFile({ client }: Tab, file: FileReference): Promise<boolean> {
  return client.files.bytes(MARK, file).then(
    () => true,
    (error: ClientError) => {
      if (error.code !== 'SKERRY_OFFLINE' && error.status !== 404) throw error
      return false
    },
  )
}

/** Lists the paths that each report concerns. */
function listReports({ refused, overruled, conflicts = [] }: SyncState): string[][] {
  const writes = [...refused, ...overruled].map(({ write }) => write)
  return [
    ...writes.map(({ kind, path, data }) =>
      kind === 'batch' ? (data as Change[]).map((part) => part.path) : [path],
    ),
    // A `set` that was made under `hide` removes a value that the device has not seen.
    ...conflicts.map(({ path, fields }) => (fields?.join() === 'cost' ? [] : [path])),
  ]
}

export interface Setup {
  readonly seed: number
  /** The number of entries on each shelf at first. From 50, a start loads only a part of the storage. */
  readonly shelfSize: number
  readonly isEncrypted: boolean
}

export class World {
  readonly random: Random
  readonly office: Office
  readonly browser: Browser
  readonly copy = new Copy()
  /** The page that the app shows first at most starts. */
  readonly home: Read
  /** True if nothing has changed since all tabs caught up with the node. */
  isSettled = false
  readonly #log: string[] = []
  /** What listeners have found wrong. */
  readonly #faults: unknown[] = []
  /** True from the start of a connection until the next catch-up. */
  #isNewConnection = false
  #caughtUpAtMs = 0
  #marks = 0

  constructor(random: Random, office: Office, browser: Browser) {
    this.random = random
    this.office = office
    this.browser = browser
    const orderBy = random.pick([undefined, 'price', 'name'])
    const order = random.pick(['asc', 'desc'] as const)
    this.home = {
      kind: 'list',
      target: ITEMS,
      query: { readable: true, orderBy, order, limit: 20 },
    }
    onTestFailed(() => console.log(this.#log.join('\n')))
  }

  static async open({ seed, shelfSize, isEncrypted }: Setup): Promise<World> {
    const random = new Random(seed)
    const office = await Office.open(random.fork(), shelfSize)
    return new World(random, office, await Browser.open(random.fork(), office.node, isEncrypted))
  }

  /** Notes a step for the report of a failure. */
  note(text: string): void {
    this.#log.push(text)
  }

  assertNoFault(): void {
    if (this.#faults.length > 0) throw this.#faults[0]
  }

  listHome(): string[] {
    const { target, query } = this.home
    const rows = select(this.copy.rows.values(), target, query)
    return rows.slice(0, query.limit).map(({ path }) => path)
  }

  get hasNewRole(): boolean {
    return this.browser.isOnline && this.copy.role !== this.office.role
  }

  isConnected(tab: Tab): boolean {
    return this.browser.isOnline && tab.kind !== 'cut off'
  }

  expectAt(tab: Tab, alsoChanging: Iterable<string> = []): Expectation {
    const { rows, changing, optional, guessed } = this.copy
    const unknown = [...optional].filter((path) => !path.startsWith('jobs/'))
    // Another tab may deliver a call, and end its guess before this one has the result.
    const delivered = this.browser.isOnline ? guessed : []
    const all = new Set([...changing, ...unknown, ...delivered, ...tab.unheard, ...alsoChanging])
    return { rows: new Map(rows), changing: all }
  }

  async openTab(kind: TabKind): Promise<Tab> {
    if (this.browser.isOnline && kind !== 'cut off') this.expectConnection()
    const tab = await this.browser.openTab(kind)
    this.note(`${tab.name} opens`)
    tab.client.sync.subscribe(({ lastError }) => {
      if (lastError && !isUsual(lastError) && kind !== '0.9.0') this.#faults.push(lastError)
    })
    return tab
  }

  /** Call it before a tab can connect. */
  expectConnection(): void {
    const { copy } = this
    this.isSettled = false
    this.#isNewConnection = true
    for (const path of copy.outdated) copy.changing.add(path)
    if (isConditional(copy.role)) for (const path of copy.written) copy.changing.add(path)
  }

  /** Notes that the device may have got entries until now. */
  noteCatchUp(): void {
    this.#caughtUpAtMs = Date.now()
  }

  async prepareWrite(writer: Tab): Promise<void> {
    if (!this.browser.isOnline && writer.unheard.size > 0) await this.settle()
    await this.untilClockIsPast()
  }

  /** Waits until a write of the device is dated after all entries that it has. */
  async untilClockIsPast(): Promise<void> {
    const isPast = () => Date.now() > this.#caughtUpAtMs + this.browser.clockLagMs
    await vi.waitUntil(isPast, { interval: 5, timeout: DEADLINE_MS })
  }

  /** Checks each value that the watch ever shows. */
  watch(tab: Tab, read: Read): void {
    const { kind, target, query } = read
    this.note(`${tab.name} watches ${describeRead(read)}`)
    const watch: Watch<unknown, ClientError> =
      kind === 'count'
        ? tab.client.watchCount(target, query)
        : kind === 'list'
          ? tab.client.watch(target, query)
          : tab.client.watch(target)
    tab.watches.set(watch, read)
    watch.subscribe({
      next: (value: unknown) => {
        try {
          if (this.hasNewRole) return
          expect(watch.complete, `${describeRead(read)} is complete`).toBe(true)
          assertAnswer(read, value as Answer, this.expectAt(tab, tab.writing))
        } catch (error) {
          this.note(`a watch of ${tab.name} shows a wrong value`)
          this.#faults.push(error)
        }
      },
      error: (error) => this.#faults.push(error),
    })
  }

  /** @param isDue true if each watch must have a value by now */
  assertWatches(tab: Tab, expectation: Expectation, isDue: boolean): void {
    for (const [{ value }, read] of tab.watches) {
      if (isDue) expect(value, `${tab.name}: ${describeRead(read)}`).toBeDefined()
      if (value !== undefined) assertAnswer(read, value as Answer, expectation)
    }
  }

  /** Waits until all tabs have all changes, and checks what they show then. */
  async settle(): Promise<void> {
    if (this.isSettled) return
    this.note('all settle')
    await (this.browser.isOnline ? this.#catchUp() : this.#shareOutbox())
    for (const tab of this.browser.tabs) tab.unheard.clear()
    this.isSettled = this.browser.isOnline
    this.assertNoFault()
  }

  /** The tab with the most pending writes has all of them, since tabs take turns to write offline. */
  async #shareOutbox(): Promise<void> {
    const { tabs } = this.browser
    const countPending = () => Math.max(...tabs.map(({ client }) => client.sync.state.pending))
    await untilAll(tabs, ({ ready, pending }) => ready && pending === countPending())
    for (const tab of tabs)
      await until(() =>
        this.assertWatches(tab, this.expectAt({ ...tab, unheard: new Set() }), true),
      )
  }

  async #catchUp(): Promise<void> {
    const { copy, office } = this
    const connected = this.browser.tabs.filter((tab) => this.isConnected(tab))
    const late = connected.filter((tab) => isLate(tab) && !tab.client.sync.state.online)
    for (const tab of connected.filter((each) => !late.includes(each))) {
      await this.#untilGreeted(tab)
      if (late.length > 0) await tab.client.sync.caughtUp()
    }
    this.browser.connectLateTabs()
    for (const tab of late) await this.#untilGreeted(tab)
    for (const { client } of late) await client.sync.caughtUp()
    for (const { hear } of connected) hear()
    await untilAll(this.browser.tabs, ({ ready, pending }) => ready && pending === 0)
    await this.#assertDelivered()
    const readable = await office.readAll()
    const rereads = [...copy.written].filter(
      (path) => path.startsWith('memos/') && mayRead(office.role, 'memos'),
    )
    if (this.hasNewRole) for (const { client } of connected) await client.sync.caughtUp()
    copy.catchUp(readable, office.role, this.#isNewConnection)
    this.#isNewConnection = false
    const exact = { rows: copy.rows, changing: copy.optional }
    // The watches come first, since `caughtUp` would repair a change that a tab has missed.
    for (const tab of connected) await until(() => this.assertWatches(tab, exact, true))
    for (const path of rereads) await this.cache(connected, path, readable)
    for (const { client } of connected) await client.sync.caughtUp()
    for (const tab of this.browser.tabs.filter(({ kind }) => kind === 'cut off')) {
      await this.#untilMarked(tab, connected)
      await until(() => this.assertWatches(tab, exact, true))
    }
    for (const tab of connected) await this.#dismissReports(tab)
    // The previous release does not look for needless files when a new list becomes complete.
    if (connected[0]!.kind === '0.9.0') await connected[0]!.client.sync.retry()
    await this.#assertFiles(connected[0]!, copy.settle(readable))
    this.noteCatchUp()
  }

  /** Reads an entry outside the kept lists from the node, so that the device has it from now on. */
  async cache(tabs: readonly Tab[], path: string, readable: Expectation['rows']): Promise<void> {
    const read: Read = { kind: 'get', target: path, query: {} }
    for (const { client } of tabs)
      assertAnswer(read, await ask(client, read), { rows: readable, changing: new Set() })
    if (readable.has(path)) this.copy.rows.set(path, readable.get(path)!)
    else this.copy.rows.delete(path)
    this.copy.changing.add(path)
  }

  /** Also checks that a narrowed permission takes effect before any read. */
  async #untilGreeted(tab: Tab): Promise<void> {
    const { client, kind } = tab
    const { role } = this.office
    await untilAll([tab], ({ online, roles }) => online && roles?.[0] === role)
    if (!this.hasNewRole || kind === '0.9.0') return
    const isForbidden = (path: string) =>
      !mayRead(role, folderAt(path)) && !this.copy.written.has(path)
    const path = [...this.copy.rows.keys()].findLast(isForbidden)
    if (path === undefined) return
    const [entry, page] = await Promise.allSettled([
      client.get(path),
      client.list(ITEMS, { readable: true, orderBy: 'price', limit: 20 }),
    ])
    expect(entry, path).toMatchObject({ reason: { status: 403 } })
    if (page.status === 'rejected') throw page.reason
    expect(page.value.map((each) => each.path).filter(isForbidden)).toEqual([])
  }

  /** Checks that each write has taken effect once, unless somebody else has changed its entry too. */
  async #assertDelivered(): Promise<void> {
    const { written, outdated, rows } = this.copy
    const withoutCost = (data?: Data) => data && { ...data, cost: undefined }
    for (const path of written.difference(outdated)) {
      const stored = await this.office.node.state.get<Data>(path)
      expect(withoutCost(stored?.data), `the node's ${path}`).toEqual(
        withoutCost(rows.get(path)?.data),
      )
    }
  }

  /** A write is refused, overruled or in conflict only if somebody else has changed its entry. */
  async #dismissReports({ client }: Tab): Promise<void> {
    const { written, outdated } = this.copy
    const reported = listReports(client.sync.state)
    if (reported.length === 0) return
    // The path of a call or of a delete by glob does not tell its entries.
    const isExplained = (path: string) =>
      written.has(path) ? outdated.has(path) : outdated.size > 0
    const unexplained = reported.filter((paths) => paths.length > 0 && !paths.some(isExplained))
    expect(unexplained, 'reports without a cause').toEqual([])
    for (const list of ['refused', 'overruled', 'conflicts'] as const)
      await client.sync.dismiss('**', list)
    await untilAll(this.browser.tabs, (state) => listReports(state).length === 0)
  }

  async #untilMarked({ client }: Tab, connected: readonly Tab[]): Promise<void> {
    const mark = ++this.#marks
    await this.office.node.state.set(MARK, mark)
    for (const tab of connected) await tab.client.sync.caughtUp()
    await until(async () => expect((await client.get(MARK))?.data).toBe(mark))
  }

  async #assertFiles(tab: Tab, { kept, fetched, removed }: FileDuties): Promise<void> {
    const check = async (files: readonly FileReference[], isThere: boolean, what: string) => {
      for (const file of files)
        expect(await hasFile(tab, file), `${what}: ${file.$file}`).toBe(isThere)
    }
    await until(() => check(removed, false, 'a file that no entry refers to goes'))
    await check(kept, true, 'a file stays while an entry refers to it')
    const added = fetched.filter(({ $file }) => !kept.some((file) => file.$file === $file))
    await until(() => check(added, true, 'the file of a kept entry is fetched'))
    await untilAll([tab], ({ files }) => files.missing + files.unsent === 0)
  }
}
