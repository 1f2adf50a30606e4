import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { Dashboard } from '../../src/features/dashboard/server/bundle.ts'
import { shareChromium } from '../browser/chromium.ts'
import { scratchDir, serve } from '../cli/command.ts'
import { passwordOf, account, ROLES } from '../features/users/fleet.ts'
import { runningNode } from '../server/running.ts'
import { builtNode, write } from '../server/built-node.ts'
import { Visitor } from './page.ts'

shareChromium()

/** The most that the files of the first screen may weigh, compressed, in bytes. */
const MAX_DASHBOARD_BYTES = 98_000

const ADMIN = 'admin-0123456789abcdef'
const GUEST = 'guest-0123456789abcdef'

function built(file: string): Buffer {
  return readFileSync(new URL(`../../dist/dashboard/${file}`, import.meta.url))
}

test('the dashboard loads less than 98 kB for its first screen', () => {
  const files = new Set(['index.html', 'main.js', 'main.css', 'icon.svg'])
  for (const file of files)
    for (const [, chunk] of built(file)
      .toString()
      .matchAll(/(?:from|import)"\.\/([^"]+)"/g))
      files.add(chunk!)
  expect(files.size).toBeGreaterThan(4)
  const bytes = [...files].map((file) => gzipSync(built(file), { level: 9 }).length)
  const sum = bytes.reduce((all, one) => all + one)
  expect(sum).toBeLessThanOrEqual(MAX_DASHBOARD_BYTES)
})

test('the whole dashboard weighs less than 126 kB', () => {
  const files = readdirSync(new URL('../../dist/dashboard', import.meta.url))
  const bytes = files.map((file) => gzipSync(built(file), { level: 9 }).length)
  expect(bytes.reduce((all, one) => all + one)).toBeLessThan(126_000)
})

test('the page and its parts come with a strict policy, and are not sent again if they are known', async () => {
  const { url } = await builtNode({})
  const page = await fetch(url)
  expect(page.headers.get('content-type')).toBe('text/html; charset=utf-8')
  expect(page.headers.get('content-security-policy')).toContain(
    "default-src 'none'; script-src 'self'",
  )
  expect(page.headers.get('x-content-type-options')).toBe('nosniff')
  expect(await page.text()).toBe(built('index.html').toString())
  const types = {
    'main.js': 'text/javascript',
    'main.css': 'text/css',
    'icon.svg': 'image/svg+xml',
  }
  for (const [file, type] of Object.entries(types)) {
    const part = await fetch(`${url}/_skerry/dashboard/${file}`)
    expect(part.headers.get('content-type')).toContain(type)
    expect(part.headers.get('x-content-type-options')).toBe('nosniff')
    expect(await part.text()).toBe(built(file).toString())
    const headers = { 'if-none-match': part.headers.get('etag')! }
    expect((await fetch(`${url}/_skerry/dashboard/${file}`, { headers })).status).toBe(304)
  }
  for (const none of ['index.html', 'none.js', '..%2fsrc%2findex.js', '__proto__']) {
    expect((await fetch(`${url}/_skerry/dashboard/${none}`)).status).toBe(404)
  }
})

test('a static node, and one that runs from the sources, show a plain page instead', async () => {
  const fixed = await builtNode({ static: true })
  // The sources have no bundle beside them, but `npm test` runs their compiled files.
  const read = Dashboard.built.bind(Dashboard)
  const noBundle = vi
    .spyOn(Dashboard, 'built')
    .mockImplementation(() => read(pathToFileURL(`${scratchDir()}/`)))
  onTestFinished(() => noBundle.mockRestore())
  for (const { url } of [fixed, await runningNode()]) {
    const page = await fetch(url)
    expect(page.status).toBe(200)
    expect(await page.text()).toContain('This node keeps JSON state')
    expect((await fetch(`${url}/_skerry/dashboard/main.js`)).status).toBe(404)
  }
})

test('in Chromium: a write made elsewhere shows by itself, in the entry and in the list', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  await write(url, 'users/ada', '{"name":"Ada"}')
  const dashboard = await visitor.visit(
    `${url}/_skerry/dashboard`,
    'data?filter=users/*&open=users/ada',
  )
  await expect.poll(() => dashboard.value.innerText()).toContain('"name": "Ada"')
  await dashboard.entry.getByText('live', { exact: true }).waitFor()
  await write(url, 'users/ada', '{"name":"Ada Lovelace"}')
  await expect.poll(() => dashboard.value.innerText()).toContain('Ada Lovelace')
  await write(url, 'users/*', '"pushed"')
  await dashboard.shows('2 entries')
  await dashboard.shows('"pushed"')
  await fetch(`${url}/users/ada`, { method: 'DELETE' })
  await dashboard.shows('Nothing is stored here.')
  await dashboard.shows('1 entry')
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: a search finds by text and by glob, page by page, and the way back leads back', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  const items = Array.from({ length: 120 }, (_, n) => ({ op: 'set', path: `box/${n}`, data: n }))
  await write(url, '_skerry/batch', JSON.stringify([...items, { op: 'set', path: 'a', data: 1 }]))
  const dashboard = await visitor.visit(url, 'data')
  await dashboard.shows('121 entries')
  await expect.poll(() => dashboard.keys.count()).toBe(50)
  await dashboard.button('Next').click()
  await dashboard.shows('2 of 3')
  const search = dashboard.page.getByRole('searchbox')
  await search.fill('box/11')
  await dashboard.shows('11 of 121 entries found')
  await search.fill('box/*')
  await dashboard.shows('120 of 121 entries found')
  await dashboard.page.getByRole('link', { name: 'box/119' }).click()
  await expect.poll(() => dashboard.value.innerText()).toBe('119')
  await dashboard.page.goBack()
  await expect.poll(() => dashboard.entry.count()).toBe(0)
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: an edit keeps every digit, and is not saved over what somebody else wrote', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  await write(url, 'n', '{"id":9007199254740993,"price":1.10}')
  const dashboard = await visitor.visit(url, 'data?open=n')
  const area = await dashboard.editJson()
  await expect
    .poll(() => area.inputValue())
    .toBe('{\n  "id": 9007199254740993,\n  "price": 1.10\n}')
  await area.fill('{"id":9007199254740995}')
  await write(url, 'n', '{"theirs":1}')
  await dashboard.shows('while you were editing')
  await area.press('Control+Enter')
  expect(await (await fetch(`${url}/n`)).text()).toContain('"data":{"theirs":1}')
  await dashboard.button('Keep mine only').click()
  await expect.poll(() => dashboard.value.innerText()).toContain('9007199254740995')
  expect(await (await fetch(`${url}/n`)).text()).toContain('"data":{"id":9007199254740995}')
})

test('in Chromium: what the node refuses is shown with its code, and nothing typed is lost', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  await write(url, 'a', '1')
  await write(url, 'a b%20', '1')
  const dashboard = await visitor.visit(url, 'data?open=a')
  await expect.poll(() => dashboard.keys.allInnerTexts()).toEqual(['a', 'a b␣'])
  await dashboard.button('Edit').click()
  const area = dashboard.editor.locator('textarea')
  await area.fill('{"half":')
  await area.press('Control+Enter')
  await dashboard.shows('Line 1, column 9: expected a value.')
  await area.fill('1e999999')
  await area.press('Escape')
  await dashboard.button('Go on editing').click()
  await expect.poll(() => area.inputValue()).toBe('1e999999')
  await area.press('Escape')
  await dashboard.button('Discard').click()
  await expect.poll(() => dashboard.value.innerText()).toBe('1')
  await dashboard.button('New…').click()
  const form = dashboard.page.getByRole('form', { name: 'New entry' })
  await form.getByLabel('Path').fill('a')
  await dashboard.button('Create').click()
  await dashboard.shows('An entry is stored at this path already.')
  expect(await form.getByRole('alert').innerText()).not.toMatch(/412|SKERRY/)
  await form.getByLabel('Path').fill('b ')
  await dashboard.button('Create').click()
  await dashboard.shows('Remove the space')
  await form.getByLabel('Path').fill('list/*')
  await dashboard.button('JSON').click()
  await form.getByLabel('JSON').fill('"first"')
  await dashboard.button('Push').click()
  await expect.poll(() => dashboard.value.innerText()).toBe('"first"')
  const list = (await (await fetch(`${url}/list/*`)).json()) as { path: string }[]
  expect(list).toHaveLength(1)
  await dashboard.button('Delete…').click()
  await dashboard.button('Keep').click()
  await dashboard.button('Delete…').click()
  await dashboard.button('Delete').click()
  await dashboard.shows('Nothing is stored here.')
  expect(await (await fetch(`${url}/list/*`)).json()).toEqual([])
})

test('in Chromium: hostile data is text, and a large value is cut until all of it is asked for', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  const attack = '<img src=x onerror="globalThis.hurt=1"><script>globalThis.hurt=1</script>'
  await write(url, 'evil/1', JSON.stringify({ [attack]: attack }))
  await write(url, 'evil/2', JSON.stringify({ large: 'x'.repeat(1_000_000) + 'end' }))
  const dashboard = await visitor.visit(url, 'data?filter=evil/*&open=evil/1')
  await expect.poll(() => dashboard.value.innerText()).toContain('onerror')
  await dashboard.shows('2 entries')
  await dashboard.open('evil/2')
  await dashboard.button('Show all 1 MB').click()
  await expect.poll(async () => (await dashboard.value.innerText()).length).toBeGreaterThan(1e6)
  const search = dashboard.page.getByRole('searchbox')
  await search.fill('"<img src=x"')
  await dashboard.shows('1 of 2 entries')
  expect(await dashboard.page.locator('mark').first().innerText()).toBe('<img src=x')
  for (const path of [attack, '_skerry/status']) {
    await dashboard.moves(`data?open=${encodeURIComponent(path)}`)
    await dashboard.entry.getByText('Nothing is stored here.').waitFor()
  }
  for (const path of ['//evil.example/a', '../a']) {
    await dashboard.moves(`data?open=${encodeURIComponent(path)}`)
    await dashboard.entry.getByRole('alert').first().waitFor()
  }
  expect(await dashboard.page.evaluate('globalThis.hurt')).toBeUndefined()
  expect(await dashboard.page.locator('img').count()).toBe(1)
  expect(visitor.complaints).toEqual([])
})

test(
  'in Chromium: a token is asked for when it is needed, kept by the tab, and in no address',
  { timeout: 120_000 },
  async (context) => {
    const visitor = await Visitor.open(context)
    const tokenFile = `${scratchDir()}/tokens.json`
    const tokens = [
      { name: 'admin', token: ADMIN, rights: [{ verbs: ['read', 'write', 'delete', 'admin'] }] },
      { name: 'guest', token: GUEST, rights: [{ verbs: ['read'], paths: ['open/*'] }] },
    ]
    writeFileSync(
      tokenFile,
      JSON.stringify({
        tokens,
        roles: ROLES,
        people: [await account('boss', undefined, 'operator')],
      }),
    )
    const { url } = await serve('--memory', `--token-file=${tokenFile}`)
    const headers = { authorization: `Bearer ${ADMIN}` }
    for (const path of ['open/a', 'closed/a']) {
      await fetch(`${url}/${path}`, { method: 'POST', body: '"secret"', headers })
    }
    const dashboard = await visitor.visit(url)
    const asked: string[] = []
    dashboard.page.on('request', (request) => asked.push(request.url()))
    dashboard.page.on('websocket', (socket) => asked.push(socket.url()))
    await dashboard.shows('can give you a password or a token.')
    expect(await dashboard.page.getByText('secret').count()).toBe(0)
    const token = dashboard.page.getByRole('textbox', { name: 'Token' })
    await token.fill('wrong-0123456789abcdef')
    await token.press('Enter')
    await dashboard.shows('The node does not take this token.')
    await token.fill(GUEST)
    await token.press('Enter')
    await dashboard.shows('1 entry')
    expect(await dashboard.page.getByRole('alert').count()).toBe(0)
    await dashboard.open('open/a')
    await expect.poll(() => dashboard.value.innerText()).toBe('"secret"')
    for (const name of ['Edit', 'Delete…', 'New…']) {
      expect(await dashboard.button(name).count(), name).toBe(0)
    }
    await dashboard.open('closed/a')
    await dashboard.entry.getByText('SKERRY_FORBIDDEN').waitFor()
    await dashboard.button('Sign out').click()
    await dashboard.shows('can give you a password or a token.')
    expect(await dashboard.page.getByText('secret').count()).toBe(0)
    await token.fill(ADMIN)
    await token.press('Enter')
    await dashboard.open('closed/a')
    await expect.poll(() => dashboard.value.innerText()).toBe('"secret"')
    await dashboard.shows('Created by admin on')
    await dashboard.page.reload()
    await expect.poll(() => dashboard.value.innerText()).toBe('"secret"')
    await dashboard.button('Sign out').click()
    await dashboard.page.getByRole('textbox', { name: 'Name' }).fill('boss')
    const password = dashboard.page.getByRole('textbox', { name: 'Password' })
    await password.fill('wrong password')
    await password.press('Enter')
    await dashboard.page.getByText('the name or the password is wrong').waitFor()
    await password.fill(passwordOf('boss'))
    await password.press('Enter')
    await dashboard.page.getByText('as boss').waitFor()
    await dashboard.open('closed/a')
    await expect.poll(() => dashboard.value.innerText()).toBe('"secret"')
    expect(asked.filter((address) => /wrong|password|guest-|admin-/.test(address))).toEqual([])
    expect(asked.some((address) => address.startsWith('ws:'))).toBe(true)
  },
)

test('in Chromium: a link is followed also before the page of a new session is painted', async (context) => {
  const visitor = await Visitor.open(context)
  const tokenFile = `${scratchDir()}/tokens.json`
  const rights = [{ verbs: ['read'], paths: ['**'] }]
  writeFileSync(tokenFile, JSON.stringify({ tokens: [{ name: 'guest', token: GUEST, rights }] }))
  const { url } = await builtNode({ tokenFile })
  const dashboard = await visitor.visit(url)
  await dashboard.page.getByRole('textbox', { name: 'Token' }).fill(GUEST)
  await dashboard.page.evaluate(`
    new MutationObserver((_, observer) => {
      observer.disconnect()
      history.replaceState(null, '', '#data?open=notes/a')
      dispatchEvent(new HashChangeEvent('hashchange'))
    }).observe(document.body, { childList: true, subtree: true })
    document.querySelector('form[aria-label=Token]').requestSubmit()`)
  await dashboard.entry.getByText('notes/a').first().waitFor()
})

test('in Chromium: schemas are shown, and what one refuses is said', async (context) => {
  const visitor = await Visitor.open(context)
  const schema = { type: 'object', required: ['user'] }
  const server = await builtNode({ filters: { 'sessions/*': { schema, ttlMs: 60_000 } } })
  const dashboard = await visitor.visit(server.url, 'rules')
  await dashboard.shows('sessions/*')
  await dashboard.shows('"required": [')
  await dashboard.shows('1 min')
  await dashboard.tab('Data').click()
  await dashboard.button('New…').click()
  const form = dashboard.page.getByRole('form', { name: 'New entry' })
  await form.getByLabel('Path').fill('sessions/a')
  await dashboard.button('Create').click()
  await dashboard.shows('SKERRY_SCHEMA_VIOLATED')
  await form.getByLabel('user', { exact: true }).fill('ada')
  await dashboard.button('Create').click()
  await expect.poll(() => dashboard.value.innerText()).toContain('"user": "ada"')
})

test('in Chromium: the rules list the actions, with the schemas of their arguments', async (context) => {
  const visitor = await Visitor.open(context)
  const run = () => []
  const server = await builtNode({
    actions: { 'book/*': { schema: z.object({ seat: z.string() }), run }, 'co/*/close/*': { run } },
  })
  const dashboard = await visitor.visit(server.url, 'rules')
  const textOf = (name: string) =>
    dashboard.page.getByRole('region', { name, exact: true }).innerText()
  expect(await textOf('Action book/*')).toContain('"seat": {')
  expect(await textOf('Action co/*/close/*')).toContain('No schema')
  await dashboard.shows('No filters: every other path takes any JSON.')
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: an earlier version of a path is shown exactly, and can be restored', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await serve('--memory', '--history=docs/*=10')
  await write(url, 'docs/a', '{"n":9007199254740993}')
  await write(url, 'docs/a', '"second"')
  const dashboard = await visitor.visit(url, 'data?open=docs/a')
  await expect.poll(() => dashboard.value.innerText()).toBe('"second"')
  await dashboard.shows('{"n":9007199254740993} → "second"')
  await dashboard.entry.getByTitle('Show the whole version').last().click()
  await dashboard.shows('"n": 9007199254740993')
  await dashboard.button('Restore').click()
  await expect.poll(() => dashboard.value.innerText()).toBe('{\n  "n": 9007199254740993\n}')
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: a change is undone in one click, and a restore asks before it sets a count back', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({ history: { 'stock/*': 10 } })
  await state.set('stock/lamp', { price: 18, left: 100 })
  await state.patch('stock/lamp', { price: 180 })
  await state.add('stock/lamp', { left: -9 })
  const data = async () => (await state.get('stock/lamp'))?.data
  const dashboard = await visitor.visit(url, 'data?open=stock/lamp')
  await dashboard.button('Undo this change').click()
  await expect.poll(data).toEqual({ price: 18, left: 91 })
  await expect.poll(() => dashboard.button('Undo this change').count()).toBe(2)
  await dashboard.button('Restore').last().click()
  await dashboard.shows('This sets back the counter left')
  expect(await data()).toEqual({ price: 18, left: 91 })
  await dashboard.button('Set back').click()
  await expect.poll(data).toEqual({ price: 18, left: 100 })
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: links, lag and members of a cluster are shown', async (context) => {
  const visitor = await Visitor.open(context)
  const leader = await builtNode({ id: 'the-leader', cluster: { name: 'isles' }, events: {} })
  const { url } = await builtNode({ id: 'the-node', leader: leader.url, peers: ['127.0.0.1:1'] })
  const dashboard = await visitor.visit(url, 'sync')
  await dashboard.shows('the-leader')
  await dashboard.shows('linked since')
  await dashboard.shows('127.0.0.1:1')
  await dashboard.tab('Fleet').click()
  await dashboard.shows('A chain: the-leader, the-node, ')
  expect(await dashboard.tab('Work').count()).toBe(0)
  const led = await visitor.visit(leader.url, 'work')
  await led.shows('isles')
  await led.shows('1 member does the work')
  await led.tab('Events').click()
  await led.shows('Every event is on as many nodes as it should be')
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: a node that is killed is said to be out of reach, and is there again by itself', async (context) => {
  const visitor = await Visitor.open(context)
  const data = scratchDir()
  const first = await serve('--data', data)
  await write(first.url, 'a', '"before"')
  const dashboard = await visitor.visit(first.url, 'data?open=a')
  await expect.poll(() => dashboard.value.innerText()).toBe('"before"')
  first.command.kill('SIGKILL')
  await first.command.ending()
  await dashboard.shows('can’t be reached since')
  await dashboard.shows('not live')
  await expect.poll(() => dashboard.value.innerText()).toBe('"before"')
  const { port } = new URL(first.url)
  const again = await serve('--data', data, `--port=${port}`)
  expect(again.url).toBe(first.url)
  await write(again.url, 'a', '"after"')
  await expect.poll(() => dashboard.value.innerText()).toBe('"after"')
  await expect.poll(() => dashboard.page.locator('.banner').count()).toBe(0)
}, 120_000)

test('in Chromium: the page of links says where the node moves, and who can not know yet', async (context) => {
  const visitor = await Visitor.open(context)
  const office = await builtNode({ id: 'office' })
  const shop = await builtNode({ id: 'shop', leader: office.url })
  await expect.poll(() => shop.status().sync.links[0]?.open).toBe(true)
  await write(office.url, '_skerry/leader', '{"movesTo":"https://new.example"}')
  const dashboard = await visitor.visit(office.url, 'sync')
  await dashboard.shows('This node moves to https://new.example')
  // The nodes share no secret, so the shop can't authenticate the announced move.
  await dashboard.shows('SKERRY_RELOCATION_REFUSED')
  expect(visitor.complaints).toEqual([])
})
