/**
 * What does the chat starter cost with a million messages? Prints the figures of "A public app" in
 * docs/operate/sizing.md (Linux). `npm run bench -- public-app --scale 0.01` runs a hundredth. At full size, the
 * clients in this process take about 4 GB of memory.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { IndexStatus } from '../src/features/indexes/index.ts'
import { type AnyManifest, MANIFEST_FILE } from '../src/server/backup/backup.ts'
import { runCommand } from './lib/command.ts'
import { mainThreadMs, mainThreadTotalMs, peakBytes } from './lib/process.ts'
import { type Chat, createProject, HEAP_GB, startChat } from './public-app/chat.ts'
import {
  CIRCLE,
  fill,
  groupsOf,
  idOf,
  membersOf,
  PASSWORD,
  range,
  textOf,
} from './public-app/data.ts'
import { callAuth, openPages, type Page, untilShown } from './public-app/page.ts'

const { values: flags } = parseArgs({
  args: process.argv.slice(3),
  options: { scale: { type: 'string', default: '1' } },
})
const scale = Number(flags.scale)
assert(scale >= 0.01 && scale <= 1, '--scale must be from 0.01 to 1')

const CONNECTED = CIRCLE * Math.round(100 * scale)
const USERS = 10 * CONNECTED
const ACCOUNTS = 50 * CONNECTED
const GROUPS = USERS / 2
const OPEN_GROUPS = CONNECTED / 2
const DELETED_GROUP = GROUPS - 1
const LENGTHS = range(GROUPS).map((group): number => (group < OPEN_GROUPS ? 500 : 55))
LENGTHS[DELETED_GROUP] = 600
const MESSAGES = LENGTHS.reduce((sum, length) => sum + length)
const SENT = 200
const SEND_EVERY_MS = 50
/** Each look at the status counts towards the job that it waits for. */
const POLL_MS = 500
/** The processor time in a second below which a node counts as idle. */
const IDLE_MS = 10
const TIMEOUT_MS = 30 * 60_000

interface Status {
  readonly indexes: readonly IndexStatus[]
  readonly accounts: { readonly users: number; readonly pendingDeletions: number }
}

const rounded = (value: number) => value.toLocaleString('en', { maximumSignificantDigits: 2 })
const whole = (value: number) => value.toLocaleString('en')
const time = (ms: number) => (ms < 1000 ? `${rounded(ms)} ms` : `${rounded(ms / 1000)} s`)
const size = (bytes: number) =>
  bytes < 1e6 ? `${rounded(bytes / 1000)} kB` : `${rounded(bytes / 1e6)} MB`

/** Waits until the index is ready and no deletion is pending. */
async function settle(chat: Chat): Promise<Status & { index: IndexStatus }> {
  for (;;) {
    await pause(POLL_MS)
    const status = await chat.get<Status>('_skerry/status')
    const index = status.indexes[0]!
    assert.match(index.state, /building|checking|ready/)
    if (index.state === 'ready' && status.accounts.pendingDeletions === 0)
      return { ...status, index }
  }
}

async function measureStart(chat: Chat, what: string): Promise<void> {
  const listensMs = mainThreadTotalMs(chat.pid)
  const { index, accounts } = await settle(chat)
  const indexedMs = mainThreadTotalMs(chat.pid)
  assert.equal(index.entries, MESSAGES)
  assert.equal(accounts.users, USERS)
  console.log(`${what}: listens after ${time(listensMs)}, index ready after ${time(indexedMs)}`)
}

async function measureMemory(chat: Chat): Promise<NodeJS.MemoryUsage> {
  // After a start, the node checks all its records. That must not count towards later figures.
  while ((await mainThreadMs(chat.pid, () => pause(1000))) > IDLE_MS);
  const { index } = await settle(chat)
  const memory = await chat.memory()
  const parts = `${size(memory.heapUsed)} of heap and ${size(index.bytes)} of index`
  console.log(`memory after the start: ${size(memory.rss)}, with ${parts}`)
  return memory
}

/** Extrapolates from the share of the memory for watches that `open` groups use. */
async function measureRoom(chat: Chat, open: number, length: number): Promise<void> {
  const share = Number(/^skerry_watch_memory_ratio (\S+)/m.exec(await chat.get('metrics'))?.[1])
  assert(share > 0 && share < 1, `the watches use ${share} of their memory`)
  console.log(
    `open groups with ${length} messages, for each GB of heap: ${rounded(open / share / HEAP_GB)}`,
  )
}

/** A user types and sends. All members see the message, and the other one who has it on the screen marks it as read. */
async function talk(pages: readonly Page[], group: number, text: string): Promise<void> {
  const members = membersOf(group).map((user) => pages[user]!)
  const [writer, reader] = members as [Page, Page]
  writer.room.set({ typing: true })
  await untilShown(reader.room, (others) => others.some(({ data }) => data.typing))
  writer.room.set({ typing: false })
  const { path } = await writer.send(text)
  for (const { windows } of members)
    await untilShown(windows.get(group)!, (latest) => latest.some((each) => each.path === path))
  await reader.markRead(Date.now())
  await reader.client.sync.caughtUp()
  assert.deepEqual(reader.client.sync.state.refused, [])
}

async function measureMessages(chat: Chat, pages: readonly Page[]): Promise<void> {
  const talkAll = async () => {
    for (const n of range(SENT))
      await Promise.all([talk(pages, (n * 7) % OPEN_GROUPS, textOf(n)), pause(SEND_EVERY_MS)])
  }
  // The first round warms up the compiler.
  await talkAll()
  const ms = await mainThreadMs(chat.pid, talkAll)
  console.log(`a message, with "is typing" and a read mark: ${time(ms / SENT)}`)
}

async function measureJoins(chat: Chat, pages: readonly Page[]): Promise<void> {
  let ms = 0
  for (const user of range(CIRCLE)) {
    const group = groupsOf((user + 1) % CIRCLE)[0]!
    const { code } = await callAuth<{ code: string }>(
      chat,
      membersOf(group)[0]!,
      'invite-link/create',
      { organizationId: idOf('organization', group) },
    )
    const { client, showGroup } = pages[user]!
    ms += await mainThreadMs(chat.pid, async () => {
      await callAuth(chat, user, 'invite-link/accept', { code })
      while (!client.sync.state.roles?.includes(`member:${idOf('organization', group)}`))
        await pause(10)
      await showGroup(group)
      await client.sync.caughtUp()
    })
  }
  console.log(`joining a group: ${time(ms / CIRCLE)}`)
}

async function measureDeletions(chat: Chat): Promise<void> {
  const organizationId = idOf('organization', DELETED_GROUP)
  const groupMs = await mainThreadMs(chat.pid, async () => {
    await callAuth(chat, membersOf(DELETED_GROUP)[0]!, 'organization/delete', { organizationId })
    assert.equal((await settle(chat)).index.entries, MESSAGES + 2 * SENT - 600)
  })
  console.log(`deleting a group of 600 messages: ${time(groupMs)}`)

  const user = membersOf(OPEN_GROUPS)[1]!
  const id = idOf('user', user)
  const lists = [`groups/*/names/${id}?count`, `groups/*/messages/*?count&where=by=${id}`]
  const countOf = async (list: string) => (await chat.get<{ count: number }>(list)).count
  const countOwn = () => Promise.all(lists.map(countOf))
  assert.deepEqual(await countOwn(), [3, 27])
  const accountMs = await mainThreadMs(chat.pid, async () => {
    await callAuth(chat, user, 'delete-user', { password: PASSWORD })
    await settle(chat)
  })
  assert.deepEqual(await countOwn(), [0, 0])
  console.log(`deleting an account: ${time(accountMs)}`)
}

async function measureOperator(chat: Chat, backup: string): Promise<void> {
  let held = 0
  const pageMs = await mainThreadMs(chat.pid, async () => {
    held = (await chat.get<{ held: number }>('?api=browse')).held
  })
  assert(held > MESSAGES, `the dashboard counts ${held} entries`)
  console.log(`the dashboard's first page of data: ${time(pageMs)}`)

  const backupMs = await mainThreadMs(chat.pid, () =>
    runCommand(chat, 'backup', backup, '--token', chat.token),
  )
  const { records } = JSON.parse(readFileSync(join(backup, MANIFEST_FILE), 'utf8')) as AnyManifest
  assert(records >= held, `the backup has ${records} records`)
  console.log(`a backup of ${whole(records)} records: ${time(backupMs)}`)
}

async function measureCrowd(project: string, data: string): Promise<void> {
  console.log(
    `${whole(MESSAGES)} messages in ${whole(GROUPS)} groups; ${whole(CONNECTED)} of ${whole(USERS)} users connected`,
  )
  await fill(data, USERS, LENGTHS)
  {
    await using first = await startChat(project, data)
    await measureStart(first, 'a start without a saved index')
  }
  await using chat = await startChat(project, data)
  await measureStart(chat, 'a restart')
  const empty = await measureMemory(chat)
  const emptyMs = mainThreadTotalMs(chat.pid)
  await using pages = await openPages(chat, CONNECTED)
  const eachMs = (mainThreadTotalMs(chat.pid) - emptyMs) / CONNECTED
  const full = await chat.memory()
  const grown = (part: 'rss' | 'heapUsed') => size((full[part] - empty[part]) / CONNECTED)
  const memory = `${grown('rss')} of memory, ${grown('heapUsed')} of heap`
  console.log(`a user who returns after a restart: ${time(eachMs)}, ${memory}`)
  await measureRoom(chat, OPEN_GROUPS, 500)
  await measureMessages(chat, pages)
  await measureJoins(chat, pages)
  await measureDeletions(chat)
  await measureOperator(chat, `${data}-backup`)
}

async function measureShortGroups(project: string, data: string): Promise<void> {
  const lengths = range(CIRCLE).map(() => 200)
  await fill(data, 2 * lengths.length, lengths)
  await using chat = await startChat(project, data)
  await using pages = await openPages(chat, 2 * lengths.length)
  await measureRoom(chat, pages.length / 2, 200)
}

async function measureAccounts(project: string, data: string): Promise<void> {
  await fill(data, ACCOUNTS)
  await using chat = await startChat(project, data)
  const ms = mainThreadTotalMs(chat.pid)
  assert.equal((await settle(chat)).accounts.users, ACCOUNTS)
  const { heapUsed } = await chat.memory()
  console.log(
    `a start with ${whole(ACCOUNTS)} accounts and no entries: ${time(ms)}, ${size(heapUsed)} of heap, a peak of ${size(peakBytes(chat.pid))}`,
  )
}

const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
process.on('exit', () => rmSync(dir, { recursive: true, maxRetries: 3 }))
// Clients wait for as long as it takes, so a lost message would never end the run.
setTimeout(() => assert.fail('the benchmark has not finished'), TIMEOUT_MS).unref()
const project = createProject(dir)
console.log("Times are processor time of the node's main thread, and memory is resident memory.")
await measureCrowd(project, join(dir, 'crowd'))
await measureShortGroups(project, join(dir, 'short'))
await measureAccounts(project, join(dir, 'accounts'))
