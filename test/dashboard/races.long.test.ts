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
  await dashboard.button('Delete').click()
  await dashboard.shows('Nothing is stored here.')
  expect(asked).toEqual([expect.stringMatching(/^"[0-9a-f]{24}"$/)])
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
