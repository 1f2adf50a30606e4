import { exec } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { encode, encodeCopy } from '../../src/client/yjs/format.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { shareChromium } from '../browser/chromium.ts'
import { scratchDir } from '../cli/command.ts'
import { connected } from '../client/connected.ts'
import { withPendingConflict } from '../client/offline/conflict-scene.ts'
import { tablet } from '../client/offline/tablet.ts'
import { account, TEAM_ROLES, tokenFileWith, tokenOf } from '../features/users/fleet.ts'
import { accept, receiver, refuse } from '../features/webhooks/receiver.ts'
import { builtNode } from '../server/built-node.ts'
import { type DashboardPage, Visitor } from './page.ts'

shareChromium()

const panel = ({ page }: DashboardPage, name: string) =>
  expect.poll(() =>
    page.locator('.panel', { has: page.getByRole('heading', { name, exact: true }) }).innerText(),
  )

test('an empty node shows first steps that work, then its app, and the fleet once it has a peer', async (context) => {
  const visitor = await Visitor.open(context)
  const node = await builtNode({ memory: false, data: scratchDir() })
  const dashboard = await visitor.visit(node.url)
  const text = () => dashboard.page.locator('body').innerText()
  await panel(dashboard, '2. Connect your app').toContain(`connect('${node.url}'`)
  await panel(dashboard, 'Backup').toContain('no backup; set --backup-to')
  await promisify(exec)(`${await dashboard.page.locator('pre').first().innerText()} --noproxy '*'`)
  await panel(dashboard, 'Recent writes').toMatch(/tasks\/1.*Try Skerry/s)
  await panel(dashboard, 'Entries').toMatch(/^Entries\s+1\s/)
  await dashboard.shows('2. Connect your app')
  await panel(dashboard, 'Storage').toMatch(/B free/)

  await node.backupTo(scratchDir())
  const client = await (await withPendingConflict(node, { appVersion: '2.1' })).visit(node)
  await expect(client.patch('missing', { a: 1 })).rejects.toThrow()
  await dashboard.page.reload()
  await panel(dashboard, 'Backup').toContain('just now')
  await panel(dashboard, 'Conflicts').toMatch(/1 in the last 24 hours.*tasks\/1/s)
  await panel(dashboard, 'Connected devices').toMatch(/1\s+of 1 known/)
  await panel(dashboard, '1 thing needs you now').toContain('refused by this node')
  expect(await text()).not.toMatch(new RegExp(`${node.id.slice(0, 8)}|linked|first entry`))

  const peer = await builtNode({ leader: node.url })
  await dashboard.tab('Fleet').waitFor()
  await expect.poll(text).toContain(peer.id.slice(0, 8))
  expect(await text()).not.toMatch(/[\da-f]{32}/)
  await dashboard.tab('Sync').click()
  await panel(dashboard, 'Links').toMatch(new RegExp(`${peer.id.slice(0, 8)}\\s`))
  expect(visitor.complaints).toEqual([])
})

test('the overview of a restored node names a device until it has connected', async (context) => {
  const visitor = await Visitor.open(context)
  const [device, lost, backup, data] = [tablet(), scratchDir(), scratchDir(), scratchDir()]
  const first = await builtNode({ memory: false, data: lost })
  await device.visit(first)
  await expect
    .poll(async () => (await fetch(`${first.url}/_skerry/devices`)).json())
    .toMatchObject({ total: 1 })
  // A shutdown saves the list of devices.
  await first.close()
  await (await builtNode({ memory: false, data: lost })).backupTo(backup)
  await restoreBackup(backup, data)
  const node = await builtNode({ memory: false, data })
  const { page } = await visitor.visit(node.url)
  const verdict = () => page.locator('.look').innerText()
  await expect.poll(verdict).toContain('Not seen since the restore: 1 device')
  await device.visit(node)
  await expect.poll(verdict).not.toContain('Not seen')
})

test('the entries of a Yjs document show as text edits with their size', async (context) => {
  const visitor = await Visitor.open(context)
  const node = await builtNode({})
  for (const n of [1, 2])
    await node.state.set(`texts/${n}`, encode({ update: new Uint8Array(n), n, sealed: false }))
  await node.state.set('copies/1', encodeCopy(new Uint8Array(3000)))
  await node.state.set('jars/1', { v: 1, n: 3, sealed: true })
  const dashboard = await visitor.visit(node.url)
  await panel(dashboard, 'Recent writes').toMatch(/sealed true.*text edit, 5 kB.*text edit, 61 B/s)
  await dashboard.moves('data?filter=texts/*')
  await expect
    .poll(() => dashboard.page.locator('td.preview').allInnerTexts())
    .toEqual(['text edit, 61 B', 'text edit, 61 B'])
  await dashboard.open('copies/1')
  await dashboard.shows('This is a text edit, 5 kB')
})

test('a connection counts as not identified only from the second poll on', async (context) => {
  const visitor = await Visitor.open(context)
  const node = await builtNode({})
  await tablet({ appVersion: '2.0' }).visit(node)
  await connected(node.url).get('a')
  let [polls, isHeld] = [0, true]
  await visitor.context.route('**/_skerry/devices?*', (route) =>
    isHeld && polls++ > 0 ? route.abort() : route.continue(),
  )
  const dashboard = await visitor.visit(node.url, 'devices')
  await panel(dashboard, 'App versions').toContain('2.0')
  expect(await dashboard.page.getByText('not identified').count()).toBe(0)
  isHeld = false
  await dashboard.shows('1 connection not identified')
})

test('an admin reads devices and roles, whose names stay text', async (context) => {
  const visitor = await Visitor.open(context)
  const [name, appVersion] = ['<b>till', '<img src=x onerror=alert(1)>']
  const { path } = await tokenFileWith({
    roles: {
      ...TEAM_ROLES,
      carer: [
        { verbs: ['write'], paths: ['visits/*'], where: { carer: '{sub}' }, fields: ['done'] },
      ],
    },
    people: [await account('ada', undefined, 'editor:red')],
    tokens: [
      { name, token: tokenOf('till'), roles: ['reader'] },
      { name: 'boss', token: tokenOf('boss'), roles: ['operator'] },
    ],
  })
  const node = await builtNode({ tokenFile: path })
  await tablet({ token: tokenOf('till'), appVersion }).visit(node)
  await (await tablet({ token: tokenOf('boss'), appVersion: '2.0' }).visit(node)).close()
  const dashboard = await visitor.visit(node.url, 'data?open=a')
  const { page } = dashboard
  await page.getByRole('textbox', { name: 'Token' }).fill(tokenOf('boss'))
  await page.keyboard.press('Enter')
  await dashboard.shows('Nothing is stored here.')
  await dashboard.tab('Devices').click()
  await panel(dashboard, 'App versions').toMatch(/2\.0\s+1 device\s+last seen just now/)
  await panel(dashboard, 'App versions').not.toMatch(/not identified|dashboard/)
  await page.getByRole('link', { name: appVersion }).click()
  await expect
    .poll(() => page.locator('tbody tr').allTextContents())
    .toEqual([expect.stringContaining(`${name}${appVersion}connected`)])
  expect(await page.locator('main :is(img, b)').count()).toBe(0)

  await dashboard.tab('Rules').click()
  const role = (start: RegExp) => page.getByRole('row', { name: start }).textContent()
  expect(await role(/^editor/)).toBe('editor read, write on teams/{team}/**1 user')
  expect(await role(/^carer/)).toContain(
    'write on visits/* where {"carer":"{sub}"} writing only done',
  )
})

test("a webhook shows its backlog, error and next attempt, but only its URL's host", async (context) => {
  const visitor = await Visitor.open(context)
  const books = await receiver()
  books.respond = (response) => refuse(response.setHeader('retry-after', 600))
  const node = await builtNode({ webhooks: { books: books.hook } })
  for (const path of ['a/1', 'a/2', 'b/1', 'a/3']) await node.state.set(path, 1)
  const dashboard = await visitor.visit(node.url, 'webhooks')
  await panel(dashboard, 'Webhooks').toMatch(/failing.*3 changes.*a\/1.*503.*in \d+ min/s)
  const answer = await (await fetch(`${node.url}/_skerry/webhooks?backlog`)).text()
  for (const text of [answer, await dashboard.page.content()]) {
    expect(text).toContain(books.host)
    expect(text).not.toContain('private-key')
  }
  books.respond = accept
  await fetch(`${node.url}/_skerry/webhooks`, {
    method: 'POST',
    body: '{"name":"books","action":"skip"}',
  })
  await dashboard.tab('Overview').click()
  await panel(dashboard, 'Webhooks').toMatch(/caught up\s+0 changes/)
  expect(visitor.complaints).toEqual([])
})

test('nested entries are browsed folder by folder, and their paths wrap only at slashes', async (context) => {
  const visitor = await Visitor.open(context)
  const node = await builtNode({})
  const path = 'teams/acme/projects/customer-self-service/tasks/1'
  await node.state.set(path, { title: 'A long title. '.repeat(9) })
  await node.state.set('teams/acme-2/name', 'Other')
  const dashboard = await visitor.visit(node.url, 'data?group=teams')
  const { page } = dashboard
  await dashboard.shows('2 entries')
  const lines = (selector: string) =>
    page.evaluate(`Math.max(...[...document.querySelectorAll('${selector}')].map((one) =>
      new Set([...one.getClientRects()].map(({ top }) => top)).size))`)
  expect(await lines('.path code')).toBe(1)
  await page.setViewportSize({ width: 320, height: 700 })
  expect([await lines('.path code'), await lines('.path span')]).toEqual([2, 1])
  for (const name of path.split('/').slice(1, -1))
    await page.getByRole('link', { name: `${name} 1`, exact: true }).click()
  await expect.poll(() => dashboard.keys.allInnerTexts()).toEqual(['1'])
  await page.getByRole('link', { name: 'projects', exact: true }).click()
  await page.getByRole('link', { name: 'customer-self-service/tasks/1', exact: true }).click()
  await dashboard.entry.getByRole('heading', { name: path }).waitFor()
  expect(visitor.complaints).toEqual([])
})

test('rare views load on demand below a prefix, and a failed load says what to do', async (context) => {
  const visitor = await Visitor.open(context)
  const server = createServer((_request, response) => response.writeHead(404).end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const node = await builtNode({})
  node.mount(server, '/api/db')
  await visitor.context.route('**/rare-views-*', (route) => route.abort(), { times: 1 })
  const dashboard = await visitor.visit(
    `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/db`,
  )
  await dashboard.shows('/api/db/tasks/1')
  expect(visitor.complaints).toEqual([])
  await dashboard.tab('Devices').click()
  await dashboard.shows('This view could not be loaded.')
  await dashboard.button('Reload the page').click()
  await dashboard.shows('0 devices at this node')
  expect(visitor.complaints).toEqual([expect.stringContaining('ERR_FAILED')])
})
