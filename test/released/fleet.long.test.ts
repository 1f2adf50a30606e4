import { describe, expect, test } from 'vitest'
import { createServer, type Server } from '../../src/index.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { run } from '../cli/in-process.ts'
import { statusWith, trySignIn } from '../features/users/fleet.ts'
import { freePort } from '../support/free-port.ts'
import { releasedBuild } from './builds.ts'
import { countingDirectory, expected } from './directory.ts'
import { CENTURY_MS, createdBackThen, dataAt, expectFile, lines, listening } from './stored.ts'

// Opens an office and its follower as 0.3.0 and 0.4.0 left them. All secrets in the fixtures are made up.

const OPERATOR = 'fake-token-of-the-operator'
const TILL = 'fake-token-of-the-till'
const COMMON = { port: 0, tombstoneTtlMs: CENTURY_MS }
const BUILDS = {
  'this release': createServer,
  '0.9.0': (await releasedBuild('c1dcbf44')).createServer,
}

const ask = ({ url }: Server, ...args: string[]) =>
  run([...args, `--url=${url}`, `--token=${OPERATOR}`])

function request({ url }: Server, token: string, route: string, body?: object) {
  const [method, path] = route.split(' ')
  const headers = {
    ...(token && { authorization: `Bearer ${token}` }),
    'content-type': 'application/json',
  }
  return fetch(`${url}/${path}`, { method, headers, body: JSON.stringify(body) })
}

async function tokenOf(node: Server, name: string, password = `fake-password-of-${name}`) {
  return ((await (await trySignIn(node, name, password)).json()) as { token: string }).token
}

async function fleet() {
  const [folder, port] = [await countingDirectory('fleet', 'f2f22282'), await freePort()]
  const startOffice = (create: typeof createServer, options = {}) =>
    listening(
      create({
        ...{ ...COMMON, port, id: 'office', data: `${folder}/office`, history: { 'prices/*': 10 } },
        ...{ tokenFile: `${folder}/tokens.json`, managePeople: true, ...options },
      }),
    )
  const startShop = (create: typeof createServer) =>
    listening(
      create({
        ...{
          ...COMMON,
          id: 'shop-7',
          data: `${folder}/shop-7/skerry-data`,
          peopleFromLeader: true,
        },
        ...{ leader: `http://127.0.0.1:${port}`, peerTokenFile: `${folder}/shop-7/peer.token` },
        keys: [
          { path: 'prices/*', direction: 'pull' },
          { path: 'sales/shop-7/*', direction: 'push' },
          'visits/*',
        ],
        evict: { 'sales/shop-7/*': '36500d' },
      }),
    )
  return { folder, startOffice, startShop }
}

async function expectExport(node: Server, token: string, name: string) {
  const exported = await (await request(node, token, 'GET _skerry/export?members=true')).text()
  expect(lines(exported)).toEqual(lines(await expected(`-${name}.ndjson`, 'f2f22282/')))
}

function reportsSoon(office: Server, kind: string) {
  return expect
    .poll(async () => (await ask(office, 'status', '--json')).stdout)
    .toContain(`"${kind}"`)
}

test('an office of 0.4.0 keeps its entries, tombstones, user ids and invitations', async () => {
  const { folder, startOffice } = await fleet()
  const office = await startOffice(createdBackThen)
  await expectExport(office, OPERATOR, 'office')
  await expectFile(office, 'sales/shop-7/2')
  expect((await ask(office, 'import', `${folder}/old-prices.ndjson`)).code).toBe(0)
  for (const n of [1, 2, 3]) expect(await office.state.get(`prices/old-${n}`)).toBeNull()

  const added = await request(office, OPERATOR, 'POST _skerry/people', {
    name: 'tom',
    roles: ['carer'],
  })
  expect(await added.text()).toContain('"id":"tom-2"')
  const invitation = { code: '0123456789abcdef0123456789abcdef', password: 'fake-password-of-mia' }
  for (const status of [200, 410])
    expect((await request(office, '', 'POST _skerry/password', invitation)).status).toBe(status)
})

test('a disconnected shop of 0.4.0 keeps its entries, users and conditional permissions', async () => {
  const shop = await (await fleet()).startShop(createServer)
  await expectExport(shop, TILL, 'shop')
  const ada = await tokenOf(shop, 'ada.king', 'fake-password-of-ada')
  const visitsOf = async (token: string) =>
    ((await (await request(shop, token, 'GET visits/*')).json()) as { index: string }[])
      .map(({ index }) => index)
      .toSorted()
  expect(await visitsOf(ada)).toEqual(['1', '2'])
  expect(await visitsOf(await tokenOf(shop, 'sam'))).toEqual(['4'])
  expect((await request(shop, ada, 'PATCH visits/1', { status: 'done' })).status).toBe(200)
  expect((await request(shop, ada, 'PATCH visits/1', { fee: 1 })).status).toBe(403)
})

describe.each([
  ['this release', 'this release'],
  ['this release', '0.9.0'],
  ['0.9.0', 'this release'],
] as const)('on the data of 0.4.0, an office of %s with a shop of %s', (officeBuild, shopBuild) => {
  test('finishes a pending recovery, syncs both ways, and protects the evicted sales', async () => {
    const { startOffice, startShop } = await fleet()
    const office = await startOffice(BUILDS[officeBuild])
    const shop = await startShop(BUILDS[shopBuild])
    await shop.state.set('sales/shop-7/3', { cents: 999 })
    await shop.state.set('sales/shop-7/26', { cents: 26 })
    await office.state.set('visits/5', { carer: 'ada' })
    await expect.poll(() => dataAt(office, 'sales/shop-7/26')).toEqual({ cents: 26 })
    await expect.poll(() => dataAt(shop, 'visits/5')).toEqual({ carer: 'ada' })

    await reportsSoon(office, 'leader-lacks')
    expect(await ask(office, 'recover', '--from=shop-7')).toMatchObject({ code: 0 })
    expect(await dataAt(office, 'prices/tea')).toEqual(await dataAt(shop, 'prices/tea'))
    expect(await office.state.get('prices/cake')).toBeNull()
    await expectFile(office, 'prices/soup')

    for (const cents of [1, 3]) {
      const path = `sales/shop-7/${cents}`
      await expect
        .poll(async () => (await ask(office, 'withheld', '--json')).stdout)
        .toContain(`"${path}"`)
      expect(await dataAt(office, path)).toEqual({ cents })
    }
    expect(await shop.state.get('sales/shop-7/2')).toBeNull()
  })

  test('reports that an older backup lacks the evicted sales', async () => {
    const { folder, startOffice, startShop } = await fleet()
    await restoreBackup(`${folder}/early-backup`, `${folder}/restored`)
    const office = await startOffice(BUILDS[officeBuild], { data: `${folder}/restored` })
    await startShop(BUILDS[shopBuild])
    await reportsSoon(office, 'lacks-evicted')
    expect(await ask(office, 'recover', '--done')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('evicted') as string,
    })
  })
})

test('a depot of 0.3.0 admits its stored users until the office notifies it of a removal', async () => {
  const [folder, port] = [await countingDirectory('people', '26987e77'), await freePort()]
  const depot = await listening(
    createServer({
      ...{ ...COMMON, data: `${folder}/depot`, keys: ['stops/*/*'], peopleFromLeader: true },
      ...{ leader: `http://127.0.0.1:${port}`, peerTokenFile: `${folder}/depot.token` },
    }),
  )
  const [bob, eve] = [await tokenOf(depot, 'bob', '0000'), await tokenOf(depot, 'eve')]
  expect(await statusWith(depot, bob, 'stops/bob/*')).toBe(200)
  expect(await statusWith(depot, bob, 'stops/eve/*')).toBe(403)
  expect(await statusWith(depot, eve, 'stops/eve/*')).toBe(200)
  expect(await tokenOf(depot, 'cy')).toBeUndefined()

  const office = await listening(
    createServer({ ...COMMON, port, data: `${folder}/office`, tokenFile: `${folder}/tokens.json` }),
  )
  await expect.poll(() => statusWith(depot, eve, 'stops/eve/*')).toBe(401)
  await expect.poll(() => dataAt(office, 'stops/ada/2')).toBeDefined()
  expect(await tokenOf(office, 'dee')).toBeDefined()
})
