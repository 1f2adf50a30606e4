import { expect, test } from 'vitest'
import type { Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { account, linkToken, shopOf, TEAM_ROLES, tokenFileWith } from '../features/users/fleet.ts'
import { Caller, tokenFileOf } from '../rules/caller.ts'
import { folderWith } from '../server/app-folder.ts'
import { runningNode } from '../server/running.ts'

const pageOf = async (node: Server, query: string, name = ''): Promise<unknown> =>
  JSON.parse(await new Caller(node, name).ask('GET', `/?api=${query}`))

test('the last writes are found behind many writes of one path', async () => {
  const node = await runningNode()
  await Promise.all(Array.from({ length: 100 }, (_, n) => node.state.set(`a/${n}`, n)))
  await Promise.all(Array.from({ length: 1000 }, (_, n) => node.state.set('busy', n)))
  await node.state.delete('a/0')
  const earlier = [99, 98, 97, 96, 95, 94].map((n) => ({ path: `a/${n}` }))
  expect(await pageOf(node, 'overview')).toMatchObject({
    writes: [{ path: 'a/0', text: null }, { path: 'busy', text: '999' }, ...earlier],
  })
})

test('last writes and folders show only what permissions and read filters allow', async () => {
  const read = { verbs: ['read'], paths: ['teams/red/**', 'teams/hidden/**'] }
  const node = await runningNode({
    filters: { 'teams/hidden/*': { read: () => undefined } },
    tokenFile: await tokenFileOf({ ada: [read, { verbs: ['monitor'] }], bob: [read] }),
  })
  for (const path of ['red/1', 'blue/1', 'hidden/1', 'hidden/2'])
    await node.state.set(`teams/${path}`, 1)
  await node.state.delete('teams/hidden/2')
  expect(await pageOf(node, 'overview', 'ada')).toMatchObject({ writes: [{ path: 'teams/red/1' }] })
  expect(await pageOf(node, 'browse&group=teams', 'bob')).toMatchObject({
    folders: [{ name: 'red' }],
    inGroup: 1,
  })
  expect(await pageOf(node, 'overview', 'bob')).toMatchObject({ code: 'SKERRY_FORBIDDEN' })
  expect(await pageOf(node, 'roles', 'ada')).toMatchObject({ code: 'SKERRY_FORBIDDEN' })
})

test('a folder counts the entry at its own path, and none of a folder with a longer name', async () => {
  const node = await runningNode()
  for (const path of ['t/a', 't/a-b/1', 't/a/1', 't/a/x/1', 't/leaf']) await node.state.set(path, 1)
  expect(await pageOf(node, 'browse&group=t')).toMatchObject({
    folders: [
      { name: 'a-b', count: 1 },
      { name: 'a', count: 3 },
    ],
  })
  for (const sort of ['path', 'changed'])
    expect(await pageOf(node, `browse&group=t/a&sort=${sort}`)).toMatchObject({
      total: 3,
      inGroup: 3,
      folderCount: 1,
    })
})

test("a follower lists its leader's roles beside its own", async () => {
  const people = [await account('ada', 'north', 'editor:red')]
  const ofLeader = await tokenFileWith({
    roles: TEAM_ROLES,
    people,
    tokens: [linkToken('shop', 'north')],
  })
  const leader = await runningNode({ tokenFile: ofLeader.path })
  const { shop } = await shopOf(leader, 'shop', {
    tokenFile: await tokenFileOf({ boss: [{ verbs: ['admin'] }] }),
  })
  await expect
    .poll(() => pageOf(shop, 'roles', 'boss'))
    .toMatchObject({
      roles: [
        {
          name: 'editor:red',
          users: 1,
          fromLeader: true,
          permissions: [{ paths: ['teams/red/**'] }],
        },
      ],
    })
})

test('a backup counts only once it is stored', async () => {
  const node = await runningNode({ memory: false, data: scratchDir() })
  const backUp = (dir: string) => run(['backup', dir, '--url', node.url])
  const readLastMs = async () => {
    // The time is saved before a later write.
    await node.state.set('a', 1)
    return node.status().fleet[0]!.backup!.lastMs
  }
  const occupied = folderWith({ file: '' })
  expect((await backUp(occupied)).stderr).toContain('SKERRY_DIR_NOT_EMPTY')
  await expect(node.backupTo(occupied)).rejects.toThrow()
  expect(await readLastMs()).toBeUndefined()
  await (await fetch(`${node.url}/_skerry/backup`)).arrayBuffer()
  expect(await readLastMs()).toBeUndefined()
  expect(await backUp(scratchDir())).toMatchObject({ code: 0, stderr: '' })
  expect(await readLastMs()).toBeDefined()
})

test('the last writes omit the fields that a read filter removes, and the entries that it refuses', async () => {
  const refuse = () => {
    throw new Error('confidential')
  }
  const node = await runningNode({
    filters: {
      'staff/*': { read: (_path, entry) => ({ ...entry, data: { name: 'Ada' } }) },
      'wages/*': { read: refuse },
    },
  })
  for (const path of ['staff/1', 'wages/1']) await node.state.set(path, { name: 'Ada', wage: 20 })
  expect(await pageOf(node, 'overview')).toMatchObject({
    writes: [{ path: 'staff/1', text: '{"name":"Ada"}' }],
  })
})
