import { expect, onTestFinished, test } from 'vitest'
import { diagnoseUsers } from '../../../src/features/users/findings.ts'
import { run } from '../../cli/in-process.ts'
import { releasedBuild } from '../../released/builds.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import {
  admitted,
  bearer,
  followerOf,
  linkToken,
  officeWith,
  account,
  ROLES,
  shopOf,
  signedIn,
  statusWith,
  TEAM_ROLES,
  tokenFileWith,
  tokenOf,
} from './fleet.ts'

async function oldNode(options: object, commit: 'd35538e8' | '26987e77' | '5e9ff9c4' = 'd35538e8') {
  const { createServer } = await releasedBuild(commit)
  const node = await createServer({ port: 0, memory: true, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

test('a follower of the last release stays in sync with a leader that has users, and gets none', async () => {
  const users = [await account('ada', '**')]
  const { office } = await officeWith({
    people: users,
    tokens: [linkToken('depot', 'north/depot')],
  })
  const { id, leader, peerTokenFile } = (await followerOf(office, 'depot')).options
  const shop = await oldNode({ id, leader, peerTokenFile, memory: false, data: await directory() })
  await shop.state.set('sales/1', 1)
  await expect.poll(() => office.state.list('sales/*')).toHaveLength(1)
  expect(office.status().people?.followers ?? []).toEqual([])
})

test('a follower that requests users stays in sync with a leader of the last release, and says why it has none', async () => {
  const { path: tokenFile } = await tokenFileWith({
    roles: undefined,
    tokens: [linkToken('depot')],
  })
  const office = await oldNode({ id: 'office', tokenFile })
  const shop = await runningNode((await followerOf(office, 'depot')).options)
  await shop.state.set('sales/1', 1)
  await expect.poll(() => office.state.list('sales/*')).toHaveLength(1)
  expect(shop.status().people!.list!.fault).toContain('upgrade it')
})

test('a follower of 0.3.0 gets no row-level permission, and still learns of removed users', async () => {
  const [ada, eve] = [await account('ada', '**'), await account('eve', '**')]
  const own = [{ verbs: ['read'], paths: ['sales/*'], where: { by: '{sub}' } }] as const
  const links = [linkToken('old', 'north/old'), linkToken('new', 'north/new')]
  const { office, change } = await officeWith({ people: [ada, eve], tokens: links })
  await office.state.set('sales/1', { by: 'ada' })
  await office.state.set('sales/2', { by: 'eve' })
  const { options } = await followerOf(office, 'old')
  const old = await (
    await releasedBuild('26987e77')
  ).createServer({ port: 0, memory: true, ...options })
  onTestFinished(() => old.close())
  await old.listen()
  const { shop } = await shopOf(office, 'new')
  await expect.poll(() => admitted(old as never, ['ada', 'eve'])).toEqual(['ada', 'eve'])
  expect(office.status().people!.followers.filter(({ lacksRights }) => lacksRights)).toEqual([])

  const till = { name: 'till', token: tokenOf('till'), at: ['**'], rights: own }
  await change({ roles: { ...ROLES, cashier: own }, people: [ada], tokens: [...links, till] })
  const read = async (node: { url: string }) => {
    const headers = bearer(await signedIn(node, 'ada'))
    const answer = await fetch(`${node.url}/sales/*?count`, { headers })
    return answer.ok ? ((await answer.json()) as { count: number }).count : answer.status
  }
  await expect.poll(async () => [await read(old), await read(shop)]).toEqual([403, 1])
  expect(await admitted(old as never, ['ada', 'eve'])).toEqual(['ada'])
  await expect
    .poll(() =>
      office
        .status()
        .people!.followers.map(({ node, outdated, lacksRights }) => [node, outdated, lacksRights])
        .sort(),
    )
    .toEqual([
      ['new', false, undefined],
      ['old', false, true],
    ])
})

test('a running leader of 0.3.0 applies a removal by the new command, also after an invitation', async () => {
  const { path } = await tokenFileWith({ people: [await account('ada'), await account('eve')] })
  const office = await oldNode({ tokenFile: path }, '26987e77')
  const invite = ['person', 'invite', 'fay', '--role', 'cashier', '--token-file', path]
  expect(await run(invite)).toMatchObject({ code: 0 })
  await run(['person', 'remove', 'eve', '--token-file', path])
  await expect.poll(() => admitted(office as never, ['ada', 'eve'])).toEqual(['ada'])
})

test('a follower of 0.3.0 gets nobody whose id is not their name, and still applies removals', async () => {
  const names = ['ada', 'eve', 'sam']
  const users = await Promise.all(names.map((name) => account(name, '**')))
  const { office, change } = await officeWith({
    people: users,
    tokens: [linkToken('old', 'north/old')],
  })
  const old = await oldNode((await followerOf(office, 'old')).options, '26987e77')
  const follower = () => office.status().people?.followers[0]
  await expect.poll(follower).toMatchObject({ outdated: false })
  expect(await admitted(old as never, names)).toEqual(names)
  await change({
    people: [
      { ...users[0]!, id: 'ada', unlocks: 1 },
      { ...users[2]!, id: 'sam-2' },
    ],
  })
  await expect.poll(follower).toMatchObject({ outdated: false, lacksPeople: true })
  expect([await admitted(old as never, names), follower()!.lacksRights]).toEqual([
    ['ada'],
    undefined,
  ])
})

test('no new command makes a leader of 0.3.0 reject its file without --upgrade-file', async () => {
  const users = await Promise.all(['ada', 'bob', 'eve', 'sam'].map((name) => account(name)))
  const { path } = await tokenFileWith({ people: users })
  const office = await oldNode({ tokenFile: path }, '26987e77')
  const skerry = (words: string) => run(['person', ...words.split(' '), '--token-file', path])
  await skerry('remove sam')
  for (const words of ['change ada --name adele', 'unlock ada', 'invite sam --role cashier']) {
    const { code, stderr } = await skerry(words)
    expect(code).not.toBe(0)
    expect(stderr).toContain('--upgrade-file')
  }
  await skerry('remove eve')
  await expect.poll(() => admitted(office as never, ['ada', 'eve'])).toEqual(['ada'])
  for (const words of ['change ada --name adele --upgrade-file', 'remove bob'])
    expect((await skerry(words)).stderr).toContain('ignores all changes to it, removals too')
  await expect.poll(() => office.status().accessErrors?.join()).toContain("unknown member 'id'")
})

test('a follower of 0.5.0 enforces team roles, and still applies removals above 1,000 roles', async () => {
  const [ada, eve] = [await account('ada', '**', 'editor:red'), await account('eve', '**')]
  const tokens = [linkToken('old', 'north/old'), linkToken('new', 'north/new')]
  const { office, change } = await officeWith({ roles: TEAM_ROLES, people: [ada, eve], tokens })
  const old = await oldNode((await followerOf(office, 'old')).options, '5e9ff9c4')
  const { shop } = await shopOf(office, 'new')
  const follower = (id: string) => office.status().people!.followers.find(({ node }) => node === id)
  await expect.poll(() => follower('old')).toMatchObject({ outdated: false })
  const names = ['ada', 'eve', 'sam', 'zoe']
  expect(await admitted(old, names)).toEqual(['ada', 'eve'])

  const crowd = Array.from({ length: 1000 }, (_, n) => ({
    ...ada,
    name: `u${n}`,
    roles: [`viewer:${n}`],
  }))
  await change({
    people: [ada, ...crowd, await account('sam', '**'), await account('zoe', '**', 'editor:last')],
  })
  await expect.poll(() => follower('old')).toMatchObject({ outdated: false, lacksRights: true })
  await expect.poll(() => follower('new')).toMatchObject({ outdated: false })
  expect(await admitted(old, names)).toEqual(['ada', 'sam'])
  expect(await admitted(shop, names)).toEqual(['ada', 'sam', 'zoe'])
  const token = await signedIn(old, 'ada')
  expect(await statusWith(old, token, 'teams/red/*')).toBe(200)
  expect(await statusWith(old, token, 'teams/last/*')).toBe(403)
  expect(
    diagnoseUsers('office', office.status().people!, 0).map(({ node, says }) => `${node} ${says}`),
  ).toEqual([expect.stringContaining('old lacks the roles of some teams')])
})

test('a follower of 0.5.0 gets no permission on a set, and still applies removals', async () => {
  const [ada, eve] = [await account('ada', '**'), await account('eve', '**')]
  const tokens = [linkToken('old', 'north/old'), linkToken('new', 'north/new')]
  const { office, change } = await officeWith({ people: [ada, eve], tokens })
  const old = await oldNode((await followerOf(office, 'old')).options, '5e9ff9c4')
  const { shop } = await shopOf(office, 'new')
  await expect.poll(() => admitted(old, ['ada', 'eve'])).toEqual(['ada', 'eve'])
  const where = { $or: [{ open: true }, { 'staff:keys': { has: '{sub}' } }] }
  await change({
    roles: { cashier: [{ verbs: ['read'], paths: ['sales/*'], where }] },
    people: [ada],
  })
  for (const [node, status] of [
    [old, 403],
    [shop, 200],
  ] as const) {
    await expect.poll(() => admitted(node, ['ada', 'eve'])).toEqual(['ada'])
    expect(await statusWith(node, await signedIn(node, 'ada'), 'sales/*')).toBe(status)
  }
  expect(
    diagnoseUsers('office', office.status().people!, 0).map(({ node, says }) => `${node} ${says}`),
  ).toEqual([expect.stringContaining("old gets no permission with ':keys'")])
  const { stderr } = await run([
    'list',
    'a/*',
    '--url',
    (await oldNode({}, '5e9ff9c4')).url,
    '--where',
    'tags:keys:has:x',
  ])
  expect(stderr).toContain("can't be tags:keys")
})
