import { expect, test } from 'vitest'
import { shareChromium } from '../browser/chromium.ts'
import { builtNode, write } from '../server/built-node.ts'
import { Visitor } from './page.ts'

shareChromium()

test('in Chromium: Delete removes the version that is shown, and no other', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  await write(url, 'a', '1')
  const dashboard = await visitor.visit(url, 'data?open=a')
  await expect.poll(() => dashboard.value.innerText()).toBe('1')
  const asked: (string | undefined)[] = []
  dashboard.page.on('request', (request) => {
    if (request.method() === 'DELETE') asked.push(request.headers()['if-match'])
  })
  await dashboard.button('Delete…').click()
  await write(url, 'a', '2')
  await expect.poll(() => dashboard.value.innerText()).toBe('2')
  await dashboard.button('Delete').click()
  expect(await dashboard.entry.getByRole('alert').innerText()).toMatch(/^Somebody has just changed/)
  await dashboard.button('Delete…').click()
  await dashboard.button('Delete').click()
  await dashboard.shows('Nothing is stored here.')
  expect(asked).toEqual(Array(2).fill(expect.stringMatching(/^"[0-9a-f]{24}"$/)))
})

test('in Chromium: a search that is answered late does not take the place of a newer one', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await builtNode({})
  for (const path of ['slow/1', 'fast/1']) await write(url, path, '1')
  let release = () => {}
  const gate = new Promise<void>((resolve) => (release = resolve))
  let isAsked = false
  await visitor.context.route(/api=browse.*filter=slow/, async (route) => {
    isAsked = true
    await gate
    await route.continue()
  })
  const dashboard = await visitor.visit(url, 'data?filter=slow')
  await expect.poll(() => isAsked).toBe(true)
  await dashboard.page.evaluate("location.hash = 'data?filter=fast'")
  await expect
    .poll(() => dashboard.keys.allInnerTexts())
    .toEqual([expect.stringContaining('fast/1')])
  const late = dashboard.page.waitForResponse(/filter=slow/)
  release()
  await (await late).finished()
  await dashboard.page.evaluate(
    'new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))',
  )
  expect(await dashboard.keys.allInnerTexts()).toEqual([expect.stringContaining('fast/1')])
})

test('in Chromium: an entry whose read has failed is not called live, and is read again', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  await state.set('stock/lamp', { price: 1 })
  const dashboard = await visitor.visit(url, 'data?open=stock/lamp')
  const { page, entry } = dashboard
  await dashboard.button('Edit').waitFor()
  await page.route('**/stock/lamp', (route) => route.fulfill({ status: 502 }))
  await state.patch('stock/lamp', { price: 2 })
  await entry.getByText('not live').waitFor()
  await page.unrouteAll()
  await expect.poll(() => dashboard.value.innerText()).toContain('2')
  await entry.getByText('live', { exact: true }).waitFor()
  await (await dashboard.editJson()).fill('{"price":3}')
  await dashboard.button('Save').click()
  await expect.poll(() => state.get('stock/lamp')).toMatchObject({ data: { price: 3 } })
})

test.for([
  ['an entry', {}],
  ['the call of an action', { actions: { 'orders/*': { run: () => [] } } }],
] as const)(
  'in Chromium: %s is stored once, however often it is sent after a lost answer',
  async ([, options], context) => {
    const visitor = await Visitor.open(context)
    const { url, state } = await builtNode(options)
    const dashboard = await visitor.visit(url, 'data')
    const { page } = dashboard
    const json = page.getByRole('textbox', { name: 'JSON' })
    const sendAndLoseAnswer = async (path: string, text: string, button: string) => {
      await dashboard.button('New…').click()
      await page.getByLabel('Path').fill(path)
      await dashboard.button('JSON').click()
      await json.fill(text)
      await page.route(`${url}/orders/**`, async (route) => {
        await route.fetch()
        await route.abort()
      })
      await dashboard.button(button).click()
      await dashboard.shows('Not known to be done')
      await page.unrouteAll()
    }
    const stored = async () => (await state.list('orders/*')).map(({ data }) => data)

    await sendAndLoseAnswer('orders/*', '1', 'Push')
    // The user looks elsewhere first.
    await dashboard.open('other')
    await dashboard.button('New entry').click()
    await dashboard.button('Push').click()
    await expect.poll(() => dashboard.value.innerText()).toBe('1')
    expect(await stored()).toEqual([1])

    await sendAndLoseAnswer('orders/*', '2', 'Push')
    await json.fill('3')
    await dashboard.button('Push').click()
    await dashboard.shows('Your earlier try was stored')
    expect(await stored()).toHaveLength(2)
    await dashboard.button('Push').click()
    await expect.poll(() => dashboard.value.innerText()).toBe('3')

    await sendAndLoseAnswer('orders/named/1', '4', 'Create')
    await dashboard.button('Create').click()
    await expect.poll(() => dashboard.value.innerText()).toBe('4')
    expect((await stored()).sort()).toEqual([1, 2, 3])
  },
)

test('in Chromium: the index of a push sorts by time among those of the node', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, state } = await builtNode({})
  const dashboard = await visitor.visit(url, 'data')
  await dashboard.button('New…').click()
  await dashboard.page.getByLabel('Path').fill('orders/*')
  const earlier = await state.push('orders/*', 1)
  await dashboard.button('Push').click()
  await dashboard.value.waitFor()
  const [pushed] = await state.list('orders/*')
  const later = await state.push('orders/*', 2)
  expect(pushed!.index).toMatch(/^[0-9a-f]{24}$/)
  expect([later.index, pushed!.index, earlier.index].sort()).toEqual([
    earlier.index,
    pushed!.index,
    later.index,
  ])
})
