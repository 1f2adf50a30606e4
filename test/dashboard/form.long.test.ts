import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { shareChromium } from '../browser/chromium.ts'
import { builtNode, write } from '../server/built-node.ts'
import { withhold } from '../server/withheld.ts'
import { type DashboardPage, Visitor } from './page.ts'

shareChromium()

const schema = {
  type: 'object',
  required: ['name'],
  properties: {
    name: { type: 'string', title: 'Name' },
    price: { type: 'number', description: 'With tax, in pounds.' },
    unit: { $ref: '#/$defs/unit' },
    listed: { type: 'boolean' },
  },
  $defs: { unit: { enum: ['box', 'bag'] } },
}

const LAMP =
  '{"name":"Lamp","price":1.10,"ean":9007199254740993,"left":1,"note":"a\\r\\nb\u200b","tags":["new"]}'

function field({ page }: DashboardPage, name: string) {
  return page.getByLabel(name, { exact: true })
}

/** Saves the form, and returns the body of its patch. */
async function save(dashboard: DashboardPage): Promise<string | null> {
  const sent = dashboard.page.waitForRequest((request) => request.method() === 'PATCH')
  await dashboard.button('Save').click()
  await dashboard.button('Edit').waitFor()
  return (await sent).postData()
}

test('in Chromium: the form follows the schema, sends only what was edited, and leaves a count alone', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({ filters: { 'stock/*': { schema } } })
  await write(url, 'stock/lamp', LAMP)
  await write(url, 'stock/desk', '{"name":"Desk","price":80,"left":4}')
  await state.add('stock/lamp', { left: -2 })
  const dashboard = await visitor.visit(url, 'data?open=stock/lamp')
  const { page, editor, entry } = dashboard
  await page.locator('.found').getByText('left below 0').waitFor()
  await entry.getByText('left below 0').waitFor()
  await dashboard.button('Edit').click()
  expect(await field(dashboard, 'ean').inputValue()).toBe('9007199254740993')
  await field(dashboard, 'price').fill('2,50')
  await dashboard.button('Save').click()
  await editor.getByText('Type a number').waitFor()
  await field(dashboard, 'price').fill('2.50')
  await field(dashboard, 'unit').selectOption('bag')
  await field(dashboard, 'listed').check()
  await page.setViewportSize({ width: 320, height: 640 })
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(320)
  const heard = page.waitForResponse(/api=members/)
  await state.add('stock/lamp', { left: -1 })
  await heard
  expect(await save(dashboard)).toBe('{"price":2.50,"unit":"bag","listed":true}')
  expect((await state.text.get('stock/lamp'))?.data).toBe(
    LAMP.replace('1.10', '2.50')
      .replace(':1,', ':-2,')
      .replace(/}$/, ',"unit":"bag","listed":true}'),
  )

  await expect.poll(() => dashboard.value.innerText()).toContain('2.50')
  const area = await dashboard.editJson()
  await area.fill((await area.inputValue()).replace(/"tags": \[[^\]]*\]/, '"tags": null'))
  expect(await save(dashboard)).toBe('[{"op":"add","path":"/tags","value":null}]')
  expect(await (await fetch(`${url}/?api=members&path=stock/lamp`)).json()).toEqual({
    counts: [
      {
        names: ['left'],
        assigned: expect.any(String) as string,
        isBelowZero: true,
        isInDoubt: false,
      },
    ],
    schema,
  })
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: a count in doubt is marked, and confirming it is a stocktake', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  await state.set('stock/lamp', { sizes: { m: 5 } })
  await state.add('stock/lamp', { sizes: { m: -1 } })
  // A real doubt takes thousands of additions on two nodes.
  await visitor.context.route(/api=members/, async (route) => {
    const answer = await (await route.fetch()).text()
    await route.fulfill({ body: answer.replace('"isInDoubt":false', '"isInDoubt":true') })
  })
  const dashboard = await visitor.visit(url, 'data?open=stock/lamp')
  await dashboard.shows('sizes.m uncertain')
  await dashboard.button('It is right…').click()
  const sent = dashboard.page.waitForResponse((answer) => answer.request().method() === 'PATCH')
  await dashboard.button('Yes').click()
  expect([(await sent).status(), (await sent).request().postData()]).toEqual([
    200,
    '{"sizes":{"m":4}}',
  ])
  await visitor.context.unrouteAll({ behavior: 'ignoreErrors' })
})

test('in Chromium: a file is uploaded into a new field, and replaced', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  await write(url, 'checks/1', '{"note":"dent"}')
  const dashboard = await visitor.visit(url, 'data?open=checks/1')
  const upload = async (name: string, text: string) => {
    const file = { name, mimeType: 'text/plain', buffer: Buffer.from(text) }
    await field(dashboard, 'report').setInputFiles(file)
    await dashboard.editor.getByText(name).waitFor()
    const body = await save(dashboard)
    expect(await (await fetch(`${url}/_skerry/files/checks/1`)).text()).toBe(text)
    await expect.poll(() => dashboard.value.innerText()).toContain(name)
    return body
  }
  await dashboard.button('Edit').click()
  await dashboard.button('Add a field…').click()
  await field(dashboard, 'Name of the new field').fill('report')
  await field(dashboard, 'Kind').selectOption('File')
  await dashboard.button('Add').click()
  await upload('first.txt', 'one')
  await dashboard.button('Edit').click()
  expect(await upload('second.txt', 'two')).toContain('"size":3,"type":"text/plain"')
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: the CSV has all pages of the search in its order, and formulas stay text', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  const numbers = Array.from({ length: 60 }, (_, n) => 60 - n)
  await state.batch(numbers.map((n) => ({ op: 'set', path: `a/${n}`, data: { n, name: 'x' } })))
  await write(url, 'a/big', '{"n":9007199254740993,"name":"=1+1"}')
  await write(url, 'b/1', '{"n":7}')
  const { page } = await visitor.visit(url, 'data?group=a&filter=n>1&sort=-data.n')
  const download = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Download CSV' }).click()
  const table = await readFile(await (await download).path(), 'utf8')
  expect(table.replace(/,at 2[\d-]+T[\d:.]+Z \w{18}/g, ',TIME').split('\r\n')).toEqual([
    '\ufeff$path,n:number,name,$updated',
    "a/big,9007199254740993,'=1+1,TIME",
    ...numbers.slice(0, -1).map((n) => `a/${n},${n},x,TIME`),
    '',
  ])
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: the focus stays in place after a search, a restore and a decision', async (context) => {
  const visitor = await Visitor.open(context)
  const node = await builtNode({ history: { 'old/*': 2 } })
  await withhold(node, ['users/7', 'users/8'])
  for (const path of ['old/1', 'old/2']) {
    await node.state.set(path, 1)
    await node.state.delete(path)
  }
  const dashboard = await visitor.visit(node.url)
  const { page } = dashboard
  await page.getByRole('searchbox', { name: 'Find an entry' }).fill('nothing')
  await page.keyboard.press('Enter')
  await page.locator('[aria-label="Search entries"]:focus').waitFor()
  await page.waitForURL(/filter=nothing$/)
  await dashboard.moves('data?show=deleted')
  await dashboard.button('Restore old/2').press('Enter')
  await page.locator('li:focus', { hasText: 'old/1' }).waitFor()
  await dashboard.moves('data?show=withheld')
  await dashboard.button('Delete…').first().press('Enter')
  await dashboard.button('Delete').press('Enter')
  await page.locator('li:focus', { hasText: 'users/8' }).waitFor()
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: the form saves what was typed while sales arrive', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  await state.set('stock/lamp', { price: 10, left: 11, note: '' })
  const sell = () => state.add('stock/lamp', { left: -1 })
  const data = async () => (await state.get('stock/lamp'))?.data
  await sell()
  const dashboard = await visitor.visit(url, 'data?open=stock/lamp')
  const { page, editor } = dashboard
  await dashboard.button('Edit').click()
  await editor.getByText('now 10').waitFor()
  await sell()
  await editor.getByText('now 9').waitFor()
  await field(dashboard, 'left').clear()
  await field(dashboard, 'left').pressSequentially('10')
  await field(dashboard, 'note').focus()
  await page.keyboard.insertText('one\ntwo')
  await save(dashboard)
  expect(await data()).toEqual({ price: 10, left: 10, note: 'one\ntwo' })

  let overtake: () => Promise<unknown> = sell
  await page.route('**/stock/lamp', async (route) => {
    if (route.request().method() === 'PATCH') await overtake()
    await route.continue()
  })
  await expect.poll(() => dashboard.value.innerText()).toContain('two')
  await dashboard.button('Edit').click()
  await field(dashboard, 'price').fill('12')
  await save(dashboard)
  expect(await data()).toMatchObject({ price: 12, left: 8 })

  // Another price arrives between the refused request and its repeat.
  overtake = () => {
    overtake = () => state.patch('stock/lamp', { price: 14 })
    return sell()
  }
  await expect.poll(() => dashboard.value.innerText()).toContain('12')
  await dashboard.button('Edit').click()
  await field(dashboard, 'price').fill('13')
  await dashboard.button('Save').click()
  await editor.getByText('Somebody has just changed this entry').waitFor()
  expect(await data()).toMatchObject({ price: 14, left: 7 })
})

test("in Chromium: a stocktake asks before it replaces somebody else's", async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  await state.set('stock/lamp', { left: 11 })
  await state.add('stock/lamp', { left: -1 })
  const left = async () => (await state.get<{ left: number }>('stock/lamp'))?.data.left
  const dashboard = await visitor.visit(url, 'data?open=stock/lamp')
  const { page, editor } = dashboard
  const takeStock = async (counted: number) => {
    await expect.poll(() => dashboard.value.innerText()).toContain(String(await left()))
    await dashboard.button('Edit').click()
    await field(dashboard, 'left').fill(String(counted))
  }
  /** Waits for the question, and checks that the other number still stands. */
  const keepMineOver = async (theirs: number) => {
    await editor
      .getByRole('row', { name: new RegExp(`left you both counted it \\d+ ${theirs}`) })
      .waitFor()
    expect(await left()).toBe(theirs)
    await dashboard.button('Keep mine only').click()
    await dashboard.button('Edit').waitFor()
  }

  await takeStock(20)
  await state.patch('stock/lamp', { left: 30 })
  await keepMineOver(30)
  expect(await left()).toBe(20)

  // The other stocktake arrives while this one is being sent.
  await takeStock(21)
  await page.route('**/stock/lamp', async (route) => {
    if (route.request().method() === 'PATCH' && (await left()) === 20) {
      await state.patch('stock/lamp', { left: 31 })
    }
    await route.continue()
  })
  await dashboard.button('Save').click()
  await keepMineOver(31)

  // The form has the new number, but has not yet heard that it is a stocktake.
  await takeStock(22)
  let release = () => {}
  const gate = new Promise<void>((resolve) => (release = resolve))
  await page.route(/api=members/, (route) => gate.then(() => route.continue()))
  await state.patch('stock/lamp', { left: 32 })
  await editor.getByText('now 32').waitFor()
  await page.keyboard.press('Enter')
  release()
  await editor.getByText('Somebody has just changed this entry').waitFor()
  await keepMineOver(32)
  expect(await left()).toBe(22)
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

test("in Chromium: somebody else's stocktake stands, and holds up no edit of another field", async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  await state.set('stock/lamp', { price: 10, left: 11 })
  await state.add('stock/lamp', { left: -1 })
  const data = async () => (await state.get('stock/lamp'))?.data
  const dashboard = await visitor.visit(url, 'data?open=stock/lamp')
  const { page, editor } = dashboard
  await dashboard.button('Edit').click()
  await field(dashboard, 'price').fill('12')
  const heard = page.waitForResponse(/api=members/)
  await state.patch('stock/lamp', { left: 30 })
  await heard
  await editor.getByText('now 30').waitFor()
  let counted = 31
  await page.route('**/stock/lamp', async (route) => {
    if (route.request().method() === 'PATCH') await state.patch('stock/lamp', { left: counted })
    await route.continue()
  })
  await save(dashboard)
  expect(await data()).toEqual({ price: 12, left: 31 })

  // A counter that is edited as JSON is a stocktake too.
  counted = 32
  await expect.poll(() => dashboard.value.innerText()).toContain('12')
  await (await dashboard.editJson()).fill('{"price":12,"left":20}')
  await dashboard.button('Save').click()
  await editor.getByText('Somebody has just changed this entry').waitFor()
  expect(await data()).toEqual({ price: 12, left: 32 })
})

test('in Chromium: a half-typed number or name stays in the draft, and keeps it from being saved', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  await state.set('stock/lamp', { prices: [5, 6, 7] })
  const dashboard = await visitor.visit(url, 'data?open=stock/lamp')
  const { page, editor } = dashboard
  const leaveAndReturn = async () => {
    await dashboard.open('stock/desk')
    await dashboard.open('stock/lamp')
  }
  const isSavable = async () => (await page.locator('form.editor:valid').count()) === 1
  await dashboard.button('Edit').click()
  await field(dashboard, '3').clear()
  await field(dashboard, '3').pressSequentially('1,250')
  await dashboard.button('Remove prices.1').click()
  await leaveAndReturn()
  expect(await field(dashboard, '2').inputValue()).toBe('1,250')
  await editor.getByText('Type a number').waitFor()
  expect(await isSavable()).toBe(false)
  await field(dashboard, '2').fill('1250')

  await dashboard.button('Add a field…').click()
  await page.keyboard.type('colour')
  await leaveAndReturn()
  expect(await field(dashboard, 'Name of the new field').inputValue()).toBe('colour')
  expect(await isSavable()).toBe(false)
  await dashboard.button('Add').click()
  expect(await save(dashboard)).toBe('{"prices":[6,1250],"colour":""}')
})
