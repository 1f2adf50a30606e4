import { readFile, writeFile } from 'node:fs/promises'
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { createServer } from '../../../src/index.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { RECORDS_FILE } from '../../../src/server/backup/backup.ts'
import { run } from '../../cli/in-process.ts'
import { Client } from '../../server/client.ts'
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
  tokenFileWith,
  tokenOf,
  trySignIn,
} from './fleet.ts'

const ada = await account('ada', 'north/*')
const users = [
  ada,
  await account('boss'),
  await account('roamer', '**'),
  await account('rita', 'north'),
  await account('sam', 'south/*'),
]
const NAMES = users.map(({ name }) => name)
const depot = linkToken('depot', 'north/depot')

async function secretsOf({ store }: Awaited<ReturnType<typeof runningNode>>): Promise<string> {
  return (await store.notes('')).map(({ value }) => Buffer.from(value).toString()).join()
}

test('each node gets just the users and tokens of its place, and a region passes them on', async () => {
  const till = { name: 'till', token: tokenOf('till'), at: ['north/depot'], roles: ['reader'] }
  const tokens = [linkToken('north', 'north'), { ...depot, at: ['north'] }, till]
  const { office } = await officeWith({ people: users, tokens })
  const { shop: region } = await shopOf(office, 'north')
  const { shop } = await shopOf(region, 'depot')
  const nodes = [office, region, shop]
  expect(await Promise.all(nodes.map((node) => admitted(node, NAMES)))).toEqual([
    ['boss'],
    ['roamer', 'rita'],
    ['ada', 'roamer'],
  ])
  expect(await Promise.all(nodes.map((node) => statusWith(node, till.token)))).toEqual([
    401, 401, 200,
  ])
  expect((await fetch(`${shop.url}/sales/*`)).status).toBe(401)
  const kept = await secretsOf(shop)
  expect(users.filter(({ password }) => kept.includes(password)).map(({ name }) => name)).toEqual([
    'ada',
    'roamer',
  ])
  expect(kept).not.toContain(till.token)
  const token = await signedIn(shop, 'roamer')
  expect(await Promise.all(nodes.map((node) => statusWith(node, token)))).toEqual([401, 401, 200])
})

test('a disconnected follower lets users in, also after a restart, until their removal arrives', async () => {
  const watcher = { name: 'watcher', token: tokenOf('watcher'), roles: ['operator'] }
  const { office, change } = await officeWith({ people: users, tokens: [depot, watcher] })
  const first = await shopOf(office, 'depot', { memory: false, data: await directory() })
  const { line, options } = first
  const atOffice = () => office.status().people!.followers
  await expect
    .poll(atOffice)
    .toMatchObject([{ node: 'depot', place: 'north/depot', outdated: false }])
  line.cut()
  await first.shop.close()
  await change({ people: [] })
  await expect
    .poll(atOffice)
    .toMatchObject([{ outdated: true, asOfMs: expect.any(Number) as number }])
  const { stdout } = await run(['status', '--url', office.url], { SKERRY_TOKEN: watcher.token })
  expect(stdout).toMatch(/^now +depot lacks a change of its users: its list is \d+ \w+ old/m)
  expect(stdout).toMatch(/^users +depot at north\/depot, list is \d.* old, and lacks a change$/m)
  const shop = await runningNode(options)
  expect(shop.status().people).toMatchObject({
    count: 2,
    list: { current: false, asOfMs: expect.any(Number) as number },
  })
  const token = await signedIn(shop, 'ada')
  const watching = await Client.open(shop.url, 'sales/*', bearer(token))
  line.heal()
  expect(await watching.closed).toBe(1008)
  expect([await statusWith(shop, token), await admitted(shop, NAMES)]).toEqual([401, []])
  await expect.poll(atOffice).toMatchObject([{ outdated: false }])
})

test('a changed role ends open sockets, and the same token then has the new permissions', async () => {
  const { office, change } = await officeWith({ people: users, tokens: [depot] })
  const { shop } = await shopOf(office, 'depot')
  const token = await signedIn(shop, 'ada')
  const watching = await Client.open(shop.url, 'sales/*', bearer(token))
  await change({ roles: { ...ROLES, cashier: [{ verbs: ['read'], paths: ['prices/*'] }] } })
  expect(await watching.closed).toBe(1008)
  expect([await statusWith(shop, token), await statusWith(shop, token, 'prices/*')]).toEqual([
    403, 200,
  ])
})

test('a link by the secret gets only the users who may sign in everywhere, and a token without a place gets no users', async () => {
  const secretFile = `${await directory()}/secret`
  await writeFile(secretFile, '0123456789abcdef'.repeat(2))
  const { office } = await officeWith(
    { people: users, tokens: [linkToken('website')] },
    { secretFile },
  )
  const { shop: sealed } = await shopOf(office, 'sealed', { secretFile, peerTokenFile: undefined })
  const { shop: website } = await shopOf(office, 'website')
  expect([await admitted(sealed, NAMES), await admitted(website, NAMES)]).toEqual([['roamer'], []])
  await expect
    .poll(() => office.status().people!.followers)
    .toMatchObject([
      { node: 'sealed', place: '**', fault: undefined },
      { node: 'website', fault: expect.stringContaining("no 'place'") as string },
    ])
  const reported = () => office.status().fleet.find(({ id }) => id === 'website')?.findings
  await expect.poll(reported).toContainEqual(expect.objectContaining({ kind: 'people' }))
})

test("a follower without the option gets no hash, and a follower's users are never valid at its leader", async () => {
  const { office } = await officeWith({ people: users, tokens: [depot] })
  const { path: tokenFile } = await tokenFileWith({
    people: [await account('thief', '**', 'operator')],
  })
  const { options } = await followerOf(office, 'depot')
  const shop = await runningNode({ ...options, peopleFromLeader: false, tokenFile })
  await office.state.set('sales/1', 1)
  await expect.poll(() => shop.state.get('sales/1')).toBeDefined()
  expect(await secretsOf(shop)).not.toContain('scrypt')
  expect(await admitted(office, ['thief'])).toEqual([])
})

test("a follower's own file stays valid beside the list, and comes first", async () => {
  const { office } = await officeWith({ people: users, tokens: [depot] })
  const own = [await account('ada', undefined, 'operator'), await account('local')]
  const { shop } = await shopOf(office, 'depot', {
    tokenFile: (await tokenFileWith({ people: own })).path,
  })
  expect(await admitted(shop, ['local', 'roamer'])).toEqual(['local', 'roamer'])
  expect(await statusWith(shop, await signedIn(shop, 'ada'), '_skerry/status')).toBe(200)
})

test('a follower keeps its list if its leader starts without a token file, and says why', async () => {
  const { office } = await officeWith({ people: users, tokens: [depot] })
  const { shop } = await shopOf(office, 'depot')
  const port = Number(new URL(office.url).port)
  await office.close()
  await runningNode({ id: 'office', port })
  await expect.poll(() => shop.status().people!.list!.fault).toContain('has no users to hand out')
  expect(await admitted(shop, ['ada'])).toEqual(['ada'])
})

test('a backup holds neither hashes nor keys, so a restore brings nobody back', async () => {
  const { office } = await officeWith({ people: users, tokens: [depot] })
  const { shop, line, options } = await shopOf(office, 'depot', {
    memory: false,
    data: await directory(),
  })
  const token = await signedIn(shop, 'ada')
  const [backup, data] = [`${await directory()}/backup`, await directory()]
  await shop.backupTo(backup)
  expect(gunzipSync(await readFile(`${backup}/${RECORDS_FILE}`)).toString()).not.toMatch(
    /scrypt|people\/key/,
  )
  line.cut()
  await shop.close()
  await restoreBackup(backup, data)
  const restored = await runningNode({ ...options, data })
  expect(await (await trySignIn(restored, 'ada')).text()).toContain('has yet to get its users')
  line.heal()
  await expect.poll(() => admitted(restored, ['ada'])).toEqual(['ada'])
  expect(await statusWith(restored, token)).toBe(401)
})

test('peopleFromLeader with a token is refused if a secret would hide that token', async () => {
  const options = { memory: true, peopleFromLeader: true, leader: '127.0.0.1:1' }
  await expect(createServer({ ...options, secretFile: 's', peerTokenFile: 't' })).rejects.toThrow(
    /never shows its token/,
  )
})

test('peopleFromLeader without a leader is refused', async () => {
  await expect(createServer({ memory: true, peopleFromLeader: true })).rejects.toThrow(
    "name the 'leader'",
  )
})
