/** The chat's users, groups and messages. They go straight into the store, since as many sign-ups would take hours. */
import { hash } from 'node:crypto'
import { hashPassword } from 'better-auth/crypto'
import { recordOf } from '../../src/features/accounts/server/database/tables.ts'
import type { Server } from '../../src/index.ts'
import { builtPackage } from '../lib/side.ts'

/** This many users share half as many groups. Each user is in three, so a group has six members. */
export const CIRCLE = 20
export const PASSWORD = 'the password of all'

const BATCH = 1000
const WORDS = 'we could meet at the station tomorrow before nine if the ferry is late'.split(' ')
const password = await hashPassword(PASSWORD)

export const range = (length: number) => Array.from({ length }, (_, n) => n)
export const idOf = (kind: string, n: number | string) => hash('md5', `${kind} ${n}`)
export const textOf = (n: number) =>
  Array.from({ length: 6 + (n % 12) }, (_, at) => WORDS[(n + at * at) % WORDS.length]).join(' ')

/** The user has the first of these groups on the screen. */
export const groupsOf = (user: number) =>
  [0, 3, 6].map((step) => 10 * Math.floor(user / CIRCLE) + ((user + step) % 10))

/** The first member is the owner. The first two have the group on the screen. */
export const membersOf = (group: number) =>
  [0, 7, 4].flatMap((step) => {
    const user = CIRCLE * Math.floor(group / 10) + ((group + step) % 10)
    return [user, user + 10]
  })

/** Fills the folder `data`. `lengths` has the number of messages of each group; without it, there are no entries. */
export async function fill(data: string, users: number, lengths?: number[]): Promise<void> {
  const { createServer } = await builtPackage()
  const node = await createServer({ id: 'chat', port: 0, data })
  for (const some of inBatches(range(users).values().flatMap(accountRecords)))
    await node.store.saveNotes(some)
  if (lengths) for (const some of inBatches(entries(users, lengths))) await write(node, some)
  await node.close()
}

function accountRecords(user: number) {
  const createdAt = new Date().toISOString()
  const record = (model: string, n: number | string, fields: object) =>
    recordOf(model, idOf(model, n), { id: idOf(model, n), createdAt, ...fields })
  const userId = idOf('user', user)
  const own = { userId, updatedAt: createdAt }
  const person = { name: `User ${user}`, email: `${user}@example.com`, emailVerified: true }
  const browser = { ipAddress: '192.0.2.1', userAgent: 'x'.repeat(120) }
  const expiresAt = '2999-01-01T00:00:00.000Z'
  return [
    record('user', user, { ...person, updatedAt: createdAt }),
    record('account', user, { ...own, accountId: userId, providerId: 'credential', password }),
    record('session', user, { ...own, ...browser, token: idOf('cookie', user), expiresAt }),
    ...groupsOf(user).flatMap((group) => {
      const organizationId = idOf('organization', group)
      const role = membersOf(group)[0] === user ? 'owner' : 'member'
      const member = record('member', `${user} ${group}`, { userId, organizationId, role })
      const named = { name: `Group ${group}`, slug: organizationId }
      return role === 'owner' ? [record('organization', group, named), member] : [member]
    }),
  ]
}

type Entry = readonly [path: string, author: string, data: object]

function* entries(users: number, lengths: readonly number[]): Generator<Entry> {
  for (const user of range(users)) {
    const id = idOf('user', user)
    const groups = groupsOf(user).map((group) => idOf('organization', group))
    yield [`users/${id}/read`, id, Object.fromEntries(groups.map((group) => [group, 1]))]
    for (const group of groups) yield [`groups/${group}/names/${id}`, id, { name: `User ${user}` }]
  }
  let arrived = Date.UTC(2025, 0)
  for (const [group, length] of lengths.entries()) {
    const folder = `groups/${idOf('organization', group)}`
    const members = membersOf(group).map((user) => idOf('user', user))
    yield [`${folder}/info`, members[0]!, { name: `Group ${group}` }]
    for (const n of range(length)) {
      const by = members[n % members.length]!
      // As long as the keys of `push`.
      const key = (BigInt(++arrived) * 1_000_000n).toString(16) + by.slice(0, 8)
      yield [`${folder}/messages/${key}`, by, { by, text: textOf(group + n), arrived }]
    }
  }
}

/** Writes each entry in its author's name, which the node stores with it. */
function write({ store }: Server, some: readonly Entry[]) {
  return store.write(
    some.map(([path, name, data]) => ({
      path,
      decide: () => JSON.stringify(data),
      by: { name, authenticated: true, may: () => true },
    })),
  )
}

function* inBatches<Item>(items: IteratorObject<Item>): Generator<Item[]> {
  let batch: Item[] = []
  for (const item of items) {
    if (batch.push(item) < BATCH) continue
    yield batch
    batch = []
  }
  if (batch.length > 0) yield batch
}
