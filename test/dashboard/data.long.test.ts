import { expect, test } from 'vitest'
import { shareChromium } from '../browser/chromium.ts'
import { withhold } from '../server/withheld.ts'
import { builtNode, write } from '../server/built-node.ts'
import { directory } from '../server/directory.ts'
import { Visitor } from './page.ts'
import { Shops } from './shops.ts'

shareChromium()

test('in Chromium: data come in groups, with their values, and what was deleted can be restored', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, id } = await builtNode({ history: { 'prices/*': 2 } })
  await write(url, 'prices/tea', '{"currency":"GBP","price":1.10,"name":"Tea"}')
  await write(url, 'prices/jam', '{"currency":"GBP","price":2.35,"name":"Jam \u202eevil"}')
  await write(url, 'settings', '1')
  await write(url, 'prices/old', '"gone"')
  await fetch(`${url}/prices/old`, { method: 'DELETE' })
  const dashboard = await visitor.visit(url, 'data')
  const { page, value } = dashboard
  await page.getByRole('link', { name: 'prices 2' }).click()
  await expect.poll(() => page.locator('.found thead').innerText()).toMatch(/price.*name.*Changed/s)
  await page.getByRole('cell', { name: '1.10' }).waitFor()
  await page.getByRole('cell', { name: 'Jam \\u202eevil' }).waitFor()
  await page.getByRole('link', { name: 'Recently deleted' }).click()
  await dashboard.shows(`${id}, `)
  await dashboard.button('Restore prices/old').click()
  await dashboard.shows('Nothing was deleted of late.')
  await page.getByRole('link', { name: 'prices/old' }).waitFor({ state: 'detached' })
  await page.getByRole('link', { name: 'prices 3' }).click()
  await page.getByRole('link', { name: 'prices/old' }).click()
  await expect.poll(() => value.innerText()).toBe('"gone"')
  await dashboard.button('Back to the list').click()
  await expect.poll(() => page.locator(':focus').innerText()).toBe('prices/old')
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: what may undo deletes is decided on the page', async (context) => {
  const visitor = await Visitor.open(context)
  const node = await builtNode({})
  await withhold(node, ['users/7', 'users/8', 'users/9'])
  const dashboard = await visitor.visit(node.url)
  const { page } = dashboard
  await page.getByRole('link', { name: 'Decide…' }).click()
  await dashboard.shows('9223372036854775807')
  const seventh = page.getByRole('listitem').filter({ hasText: 'users/7' })
  await seventh.getByRole('button', { name: 'Restore…' }).click()
  await seventh.getByRole('button', { name: 'Restore', exact: true }).click()
  await dashboard.button('Delete all 2…').click()
  await dashboard.button('Delete all').click()
  await dashboard.shows('Nothing waits for a decision.')
  expect(await node.state.text.keys()).toEqual(['users/7'])
  await dashboard.tab('Overview').click()
  await dashboard.shows('All is well')
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: versions that would replace evicted entries are decided one by one', async (context) => {
  const visitor = await Visitor.open(context)
  const office = await builtNode({ memory: false, data: await directory() })
  const evicting = { pushKey: ['sales/*'], evict: { 'sales/*': '1s' } }
  const { state } = await builtNode({ id: 'shop', leader: office.url, ...evicting })
  const paths = ['sales/1', 'sales/2', 'sales/3']
  for (const path of paths) await state.set(path, 'old')
  await expect.poll(() => state.keys('sales/*')).toEqual([])
  for (const path of paths) await state.set(path, 'new')
  await state.delete('sales/3')
  await expect.poll(async () => (await office.store.withheld(3))[2]?.entry.data).toBeNull()
  await withhold(office, ['users/7', 'users/8'])
  const dashboard = await visitor.visit(office.url, 'data?show=withheld')
  await dashboard.button('Restore all 2…').click()
  await dashboard.button('Restore all').click()
  for (const [at, name] of ['Overwrite', 'Discard', 'Delete'].entries()) {
    const item = dashboard.page.getByRole('listitem').filter({ hasText: paths[at]! })
    await item.getByRole('button', { name: `${name}…` }).click()
    await item.getByRole('button', { name, exact: true }).click()
  }
  await dashboard.shows('Nothing waits for a decision.')
  const stored = await Promise.all(paths.map((path) => office.state.get(path)))
  expect(stored.map((entry) => entry?.data)).toEqual(['new', 'old', undefined])
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: two edits at once can both be kept, and typed text is never lost unasked', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, id } = await builtNode({})
  await write(url, 'prices/tea', '{"price":4.95,"offer":null}')
  await write(url, 'prices/jam', '1')
  const dashboard = await visitor.visit(url, 'data?open=prices/tea')
  const { page } = dashboard
  const area = await dashboard.editJson()
  await area.fill('{"price":4.95,"offer":"2 for 9"}')
  await page.getByRole('link', { name: 'prices/jam' }).click()
  await expect.poll(() => dashboard.value.innerText()).toBe('1')
  await write(url, 'prices/tea', '{"price":5.250,"offer":null}')
  const asked: string[] = []
  page.once('dialog', (dialog) => {
    asked.push(dialog.type())
    void dialog.dismiss()
  })
  // The reload that is not agreed to never happens.
  await page.evaluate('location.reload()')
  await expect.poll(() => asked).toEqual(['beforeunload'])
  await page.locator('.groups').getByRole('link', { name: 'prices/tea' }).click()
  await dashboard.shows(`node ${id.slice(0, 8)} changed this`)
  await page.getByRole('row', { name: 'price 4.95 5.250 4.95' }).waitFor()
  await dashboard.button('Keep both changes').click()
  await expect.poll(() => dashboard.value.innerText()).toContain('"2 for 9"')
  expect(await (await fetch(`${url}/prices/tea`)).text()).toContain(
    '"data":{"price":5.250,"offer":"2 for 9"}',
  )
  await expect.poll(() => page.locator(':focus').innerText()).toBe('Edit')
  expect(await page.getByText('Not saved').count()).toBe(0)
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: on a slow link nothing is pushed twice, and a search never shows the count of another', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  await write(url, 'prices/tea', '1')
  const dashboard = await visitor.visit(url, 'data')
  const { page } = dashboard
  await dashboard.shows('1 entry')
  let arrive = (): void => undefined
  const arrived = new Promise<void>((resolve) => (arrive = resolve))
  await page.route(/filter=jam|log/, (route) => arrived.then(() => route.continue()))
  const searched = page.waitForRequest(/filter=jam/)
  await page.getByRole('searchbox').fill('jam')
  await searched
  await expect.poll(() => page.locator('.summary').innerText()).toBe('…')
  await dashboard.button('New…').click()
  await page.getByRole('textbox', { name: 'Path' }).fill('log/*')
  await dashboard.button('Push').dblclick()
  await expect.poll(() => dashboard.button('Push').isDisabled()).toBe(true)
  arrive()
  await expect
    .poll(() => page.locator('.summary').innerText())
    .toMatch(/^0 of \d entr(y|ies) found/)
  await expect.poll(() => dashboard.value.innerText()).toBe('{}')
  expect(await state.text.list('log/*')).toHaveLength(1)
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: on a phone the names of nodes have room, and what is not saved is said to be so', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, id } = await builtNode({ id: 'n'.repeat(32) })
  await builtNode({ leader: url })
  await write(url, 'prices/tea', '1')
  const dashboard = await visitor.visit(url)
  const { page } = dashboard
  await page.setViewportSize({ width: 320, height: 640 })
  expect(id).toHaveLength(32)
  const row = page.getByRole('row', { name: id })
  const [name, state] = [row.getByRole('button', { name: id }), row.getByRole('cell').first()]
  const { x, width } = (await name.boundingBox())!
  expect(x + width).toBeLessThan((await state.boundingBox())!.x)
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(320)
  await dashboard.open('prices/tea')
  await dashboard.button('Edit').click()
  await dashboard.editor.locator('textarea').fill('2')
  await dashboard.button('Back to the list').click()
  await page.getByRole('heading', { name: 'Not saved' }).waitFor()
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: what was asked for without a network comes once there is one', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  await write(url, 'prices/tea', '1')
  await write(url, 'users/ada', '2')
  const dashboard = await visitor.visit(url, 'data')
  const { page } = dashboard
  await dashboard.shows('2 entries')
  await visitor.context.setOffline(true)
  await page.getByRole('link', { name: 'users 1' }).click()
  await dashboard.shows('Not loaded: the node can not be reached.')
  await visitor.context.setOffline(false)
  await dashboard.shows('1 entry')
  await expect.poll(() => page.locator('.failure').count()).toBe(0)
})

test('in Chromium: all that was deleted together is restored together, and a refusal is reported', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({ history: { '**': 2, 'guests/7': 0 } })
  const paths = [...Array.from({ length: 102 }, (_, n) => `guests/${n}`), 'other/1']
  await state.batch(paths.map((path, data) => ({ op: 'set', path, data })))
  await state.batch(paths.map((path) => ({ op: 'delete', path })))
  const dashboard = await visitor.visit(url, 'data?show=deleted')
  await dashboard.shows('103 deleted entries')
  await dashboard.button('Restore all 102…').click()
  await dashboard.button('Restore all').click()
  await dashboard.shows('101 of 102 restored. The first that failed is guests/7: no version')
  expect(await state.text.keys()).toHaveLength(101)
  expect((await state.get('guests/101'))?.data).toBe(101)
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: headings sort, each contested field is chosen, and only changed fields are sent', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  await write(url, 'prices/jam', '{"price":10,"unit":"jar"}')
  await write(url, 'prices/tea', '{"price":9.5,"unit":"box"}')
  const dashboard = await visitor.visit(url, 'data?open=prices/tea')
  const { page } = dashboard
  await dashboard.button('price').click()
  await expect.poll(() => dashboard.keys.allInnerTexts()).toEqual(['prices/tea', 'prices/jam'])
  await (await dashboard.editJson()).fill('{"price":8.50,"unit":"bag"}')
  await write(url, 'prices/tea', '{"price":7,"unit":"tin"}')
  await page.getByRole('radio', { name: 'price: mine' }).check()
  expect(await dashboard.button('Keep the chosen values').isDisabled()).toBe(true)
  await page.getByRole('radio', { name: 'unit: theirs' }).check()
  const sent = page.waitForRequest((request) => request.method() === 'PATCH')
  await dashboard.button('Keep the chosen values').click()
  expect((await sent).postData()).toBe('{"price":8.50}')
  await expect.poll(() => dashboard.value.innerText()).toMatch(/8\.50.*"tin"/s)
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: where fields are merged apart, a conflict shows and restores only the field that lost', async (context) => {
  const visitor = await Visitor.open(context)
  const shops = new Shops(builtNode)
  const options = { merge: ['stock/*'], history: { '**': 9 } }
  const { url, state } = await shops.open('office', options)
  await state.set('stock/lamp', { price: 1, shelf: 'A', colour: 'red' })
  const shop = await shops.openShop('shop', options)
  await shops.cut('shop')
  await state.patch('stock/lamp', { price: 2 })
  await shops.pass(10)
  await shop.state.patch('stock/lamp', { price: 3, shelf: 'B' })
  await shops.pass(10)
  await state.patch('stock/lamp', { colour: 'blue' })
  await shops.mend('shop')
  const dashboard = await visitor.visit(url, 'data?show=conflicts&open=stock/lamp')
  const { page } = dashboard
  expect(await page.locator('.sides').innerText()).toMatch(
    /Won\s+shop,.*Overruled\s+office,.*price\s+3\s+2\s*$/s,
  )
  expect(await page.locator('.history li').first().innerText()).toMatch(/shelf "A" → "B".*shop, /s)
  await dashboard.button('Restore the overruled value of stock/lamp').click()
  await dashboard.shows('restored; ')
  expect((await state.get('stock/lamp'))?.data).toEqual({ price: 2, shelf: 'B', colour: 'blue' })
  await shop.state.add('stock/lamp', { left: 4 })
  expect(await page.getByLabel('Latest additions').innerText()).toMatch(/left\s+\+4\s+shop, /)
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: a search shows the best match first, and highlights words despite accents and typos', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  await write(url, 'a/1', '{"name":"Eiscreme with pepper"}')
  await write(url, 'a/2', '{"name":"Crème with Pepper"}')
  const { page } = await visitor.visit(url, 'data?filter=creme+peppre~')
  await expect
    .poll(() => page.locator('.found mark').allTextContents())
    .toEqual(['Crème', 'Pepper', 'creme', 'pepper'])
})
