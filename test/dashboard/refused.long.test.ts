import { expect, test } from 'vitest'
import { shareChromium } from '../browser/chromium.ts'
import { tablet } from '../client/offline/tablet.ts'
import { tokenOf } from '../features/files/scene.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { builtNode } from '../server/built-node.ts'
import { Visitor } from './page.ts'

shareChromium()

const BLOCK_SITE_DATA = `for (const name of ['sessionStorage', 'localStorage', 'indexedDB'])
  Object.defineProperty(window, name, { get() { throw new DOMException('denied', 'SecurityError') } })`

test('an operator whose browser blocks site data signs in, and sees the report of an absent device', async (context) => {
  const visitor = await Visitor.open(context)
  await visitor.context.addInitScript(BLOCK_SITE_DATA)
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['read', 'write'], paths: ['visits/*'], where: { carer: '{sub}' } }],
    boss: [{ verbs: ['admin', 'read'] }],
  })
  const node = await builtNode({ tokenFile })
  const client = await tablet({ token: tokenOf('ada') }).visit(node)
  await expect(client.patch('visits/1', { done: true })).rejects.toMatchObject({ status: 403 })
  const reports = () => node.status().refusedWrites.named
  await expect.poll(reports).toMatchObject([{ why: 'missing' }])
  await client.close()

  const { page } = await visitor.visit(node.url, 'sync')
  await page.getByRole('textbox', { name: 'Token' }).fill(tokenOf('boss'))
  await page.keyboard.press('Enter')
  const cells = page.getByRole('row', { name: /^ada/ }).getByRole('cell')
  await cells.first().waitFor()
  expect(await cells.allTextContents()).toEqual([
    '1',
    'visits/1',
    'a patch of a missing entry',
    reports()[0]!.device,
  ])
})
