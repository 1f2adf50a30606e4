import { expect, test, type TestContext } from 'vitest'
import { shareChromium } from '../browser/chromium.ts'
import { builtNode } from '../server/built-node.ts'
import { Visitor } from './page.ts'

shareChromium()

const LAMP = 'stock/lamp'

/** Opens a lamp whose counter `left` is at 9. */
async function openLamp(context: TestContext, more = {}) {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({ history: { 'stock/*': 10 } })
  const sell = () => state.add(LAMP, { left: -1 })
  await state.set(LAMP, { price: 18, left: 10, ...more })
  await sell()
  const dashboard = await visitor.visit(url, `data?open=${LAMP}`)
  const { page, editor } = dashboard
  const data = async () => (await state.get(LAMP))!.data
  const type = (name: string, text: string) => editor.getByLabel(name, { exact: true }).fill(text)
  /** Waits until the editor has closed, and the page shows what is stored. */
  const settle = async () => {
    await dashboard.button('Edit').waitFor()
    await expect
      .poll(async () => JSON.parse(await dashboard.value.innerText()) as unknown)
      .toEqual(await data())
  }
  const edit = async (name: string, text: string) => {
    await settle()
    await dashboard.button('Edit').click()
    // Filling in the same text would be no input.
    await type(name, '0')
    await type(name, text)
  }
  const question = page.locator('.overtaken')
  return { dashboard, page, state, sell, data, type, edit, settle, question }
}

test('in Chromium: a stocktake asks about any other, whatever value that has left', async (context) => {
  const { dashboard, page, state, sell, data, edit, settle, question } = await openLamp(context)
  const expectRow = (values: string) =>
    question.getByRole('row', { name: `left you both counted it ${values}` }).waitFor()

  await edit('left', '30')
  await state.patch(LAMP, { left: 9 })
  await expectRow('9 9 30')
  await dashboard.button('Take theirs').click()

  await edit('left', '30')
  await state.patch(LAMP, { left: 10 })
  await question.getByRole('cell', { name: '10' }).waitFor()
  await sell()
  await expectRow('9 9 30')
  await dashboard.button('Take theirs').click()

  await edit('left', '9')
  await state.patch(LAMP, { left: 12, price: 20 })
  await expectRow('9 left: theirs 12 left: mine 9')
  expect(await dashboard.button('Keep both changes').count()).toBe(0)
  await page.getByLabel('left: mine').check()
  await dashboard.button('Keep the chosen values').click()
  await settle()
  expect(await data()).toEqual({ price: 20, left: 9 })

  // The other stocktake arrives while an edit as JSON is being sent.
  await (await dashboard.editJson()).fill('{"price":20,"left":30}')
  const overtake = { times: 1 }
  await page.route(
    `**/${LAMP}`,
    (route) => state.patch(LAMP, { left: 9 }).then(() => route.continue()),
    overtake,
  )
  await dashboard.button('Save').click()
  await expectRow('9 9 30')
  expect(await data()).toEqual({ price: 20, left: 9 })
  await dashboard.button('Take theirs').click()

  // A write of the whole entry resets the counter too, and leaves a plain number.
  await edit('left', '9')
  await state.set(LAMP, { price: 21, left: 12 })
  await expectRow('9 left: theirs 12 left: mine 9')
  await page.getByLabel('left: mine').check()
  await dashboard.button('Keep the chosen values').click()
  await settle()
  expect(await data()).toEqual({ price: 21, left: 9 })

  await sell()
  await edit('left', '30')
  await page.route(
    `**/${LAMP}`,
    (route) => state.set(LAMP, { price: 21, left: 8 }).then(() => route.continue()),
    overtake,
  )
  await dashboard.button('Save').click()
  await expectRow('8 8 30')
  expect(await data()).toEqual({ price: 21, left: 8 })
})

test('in Chromium: a conflict on a long text shows where each side has changed it', async (context) => {
  const filler = 'A lamp of brass, with a shade of linen. '.repeat(8)
  const write = (first: string, second: string) => `${filler}${first} ${filler}${second}`
  const before = { note: write('Monday', 'small') }
  const { state, edit, question } = await openLamp(context, before)
  await edit('note', write('Monday', 'large'))
  await state.patch(LAMP, { note: write('Friday', 'small') })
  await expect
    .poll(() => question.getByRole('cell').allInnerTexts())
    .toEqual([
      expect.stringMatching(/Monday.*small/),
      expect.stringContaining('Friday'),
      expect.stringMatching(/Monday.*large/),
    ])
})

test("in Chromium: after a lost answer, a saved edit is not shown as somebody else's", async (context) => {
  const { dashboard, page, state, sell, data, type, edit, settle, question } =
    await openLamp(context)
  let meanwhile: () => Promise<unknown> = sell
  let arrives = true
  let isLost = false
  await page.route(`**/${LAMP}`, async (route) => {
    if (route.request().method() !== 'PATCH' || !isLost) return route.continue()
    isLost = false
    if (arrives) await route.fetch()
    await meanwhile()
    await route.abort()
  })
  const saveAndLoseAnswer = () => {
    isLost = true
    return dashboard.button('Save').click()
  }

  await edit('left', '30')
  await saveAndLoseAnswer()
  await settle()
  expect(await data()).toEqual({ price: 18, left: 29 })

  // What the user has typed since the save stays, and the stocktake is not made twice.
  meanwhile = () => sell().then(() => type('price', '19'))
  await edit('left', '40')
  await saveAndLoseAnswer()
  await dashboard.shows('Your earlier try was stored after all')
  expect(await question.count()).toBe(0)
  await dashboard.button('Save').click()
  await settle()
  expect(await data()).toEqual({ price: 19, left: 39 })

  // A save that has never arrived is not taken for done.
  arrives = false
  meanwhile = () => state.patch(LAMP, { price: 25 })
  await edit('price', '20')
  await saveAndLoseAnswer()
  await question.getByRole('row', { name: 'price 19 25 20' }).waitFor()
  await dashboard.button('Keep mine only').click()
  await settle()
  expect(await data()).toEqual({ price: 20, left: 39 })
})

test('in Chromium: a slow double click on Undo undoes one change', async (context) => {
  const { dashboard, page, state, data, settle } = await openLamp(context)
  await page.clock.setFixedTime(Date.now())
  await state.patch(LAMP, { price: 180 })
  await settle()
  const undo = dashboard.button('Undo this change')
  const { x, y, width, height } = (await undo.boundingBox())!
  const click = () => page.mouse.click(x + width / 2, y + height / 2)
  await click()
  await expect.poll(() => undo.count()).toBe(2)
  await click()
  await dashboard.shows('Undo this one too?')
  expect(await data()).toEqual({ price: 18, left: 9 })
  await dashboard.button('Undo it').click()
  await expect.poll(data).toEqual({ price: 180, left: 9 })
})

test('in Chromium: the row that was open before New entry opens again', async (context) => {
  const { dashboard, page } = await openLamp(context)
  await dashboard.button('New…').click()
  await page.getByRole('form', { name: 'New entry' }).waitFor()
  await dashboard.keys.click()
  await dashboard.value.waitFor()
})
