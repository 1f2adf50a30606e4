import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { createServer, type ServerOptions } from '../../src/index.ts'
import { LinkProxy } from '../../src/testing.ts'
import { scratchDir } from '../cli/command.ts'
import { bearer, account, ROLES, tokenOf } from '../features/users/fleet.ts'
import { runningNode } from './running.ts'

// A valid setup that can lose or expose data says so.

function fileWith(text: string): string {
  const file = join(scratchDir(), 'file')
  writeFileSync(file, text, { mode: 0o600 })
  return file
}

/** Creates a node that does not listen yet, and so calls none of its peers. */
async function created(options: ServerOptions) {
  const warnings: string[] = []
  const warn = (_: object, message: string) => void warnings.push(message)
  const logger = { info: vi.fn(), warn, error: vi.fn() }
  const node = await createServer({ memory: true, port: 0, logger, ...options })
  onTestFinished(() => node.close())
  return { node, count: (text: string) => warnings.filter((one) => one.includes(text)).length }
}

const readAll = { verbs: ['read'], paths: ['visits/*'] }
test('the id of a removed user with a new password causes one warning, also after a stop', async () => {
  const [ada, sam] = await Promise.all([account('ada'), account('sam')])
  const [newAda, newSam] = await Promise.all([account('ada'), account('sam')])
  const textOf = (...users: object[]) =>
    JSON.stringify({
      roles: { all: [readAll] },
      people: users.map((one) => ({ ...one, roles: ['all'] })),
    })
  const tokenFile = fileWith(textOf(ada, sam))
  const data = scratchDir()
  const start = async () => {
    const made = await created({ tokenFile, data, memory: false })
    await made.node.listen()
    return made
  }
  const first = await start()
  writeFileSync(tokenFile, textOf())
  await expect.poll(() => first.node.status().people).toBeUndefined()
  writeFileSync(tokenFile, textOf(newAda, { ...sam, id: 'sam-2' }))
  await expect.poll(() => first.count('old data: ada;')).toBe(1)
  await first.node.close()
  writeFileSync(tokenFile, textOf(newAda, newSam))
  const second = await start()
  expect([second.count('removed users'), second.count('old data: sam;')]).toEqual([1, 1])
  await second.node.close()
  expect((await start()).count('removed users')).toBe(0)
})

test('a user who left before the node kept ids is recognised as the author of an entry', async () => {
  const options = { data: scratchDir(), memory: false }
  const tokens = ['sam', 'kim'].map((name) => ({
    name,
    token: tokenOf(name),
    rights: [{ verbs: ['write'] }],
  }))
  const tokenFile = fileWith(JSON.stringify({ tokens }))
  const before = await runningNode({ ...options, tokenFile })
  for (const { name, token } of tokens)
    await fetch(`${before.url}/notes/${name}`, {
      method: 'POST',
      headers: bearer(token),
      body: '{}',
    })
  await before.close()
  writeFileSync(tokenFile, JSON.stringify({ roles: ROLES, tokens: tokens.slice(1) }))
  const { node, count } = await created({ ...options, tokenFile })
  await node.listen()
  const users = await Promise.all(['ada', 'kim', 'sam'].map((name) => account(name)))
  writeFileSync(tokenFile, JSON.stringify({ roles: ROLES, people: users }))
  await expect.poll(() => count('old data: sam;')).toBe(1)
})

test('a full store says that deletes replicate', () => {
  expect(skerryError('STORE_FULL', 'no space').message).toContain('on linked nodes too')
})

test.for(['set', 'patch', 'delete'] as const)(
  'a push repeated at a disconnected node reports the %s that it replaces',
  async (edit) => {
    const lost: (string | null)[] = []
    const office = await runningNode({ onConflict: ({ loser }) => void lost.push(loser.data) })
    const proxy = await LinkProxy.open(office.url)
    onTestFinished(() => proxy.close())
    const shop = await runningNode({ leader: proxy.url })
    await shop.state.set('linked', true)
    await expect.poll(() => office.state.get('linked')).not.toBeNull()
    // The shop's own write is not sent back, so without a later one it is acknowledged only with a heartbeat.
    await office.state.set('answered', true)
    for (const node of [office, shop])
      await expect.poll(() => node.status().sync.links[0]?.unrepaired).toEqual([])
    await expect.poll(() => shop.state.get('answered')).not.toBeNull()
    await expect.poll(() => office.status().sync.links[0]?.unacknowledged).toBe(0)
    proxy.cut()
    const push = ['sales/*', { cents: 1 }, { idempotencyKey: 'k' }] as const
    const { path } = await office.state.push(...push)
    await (edit === 'delete' ? office.state.delete(path) : office.state[edit](path, { cents: 2 }))
    const editedMs = Date.now()
    await expect.poll(() => Date.now()).toBeGreaterThan(editedMs + 1)
    await shop.state.push(...push)
    proxy.heal()
    await expect.poll(() => lost).toEqual([edit === 'delete' ? null : '{"cents":2}'])
  },
)
