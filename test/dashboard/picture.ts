/** `npm run picture` makes the animation of the README: two real nodes, edited through their dashboards in Chromium. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { LinkProxy } from '../../src/testing/proxy.ts'
import { launchChromium } from '../browser/chromium.ts'
import { animatedPng, type Frame } from './animated-png.ts'

const PICTURE = new URL('../../docs/story.png', import.meta.url)
const PATH = 'prices/coffee'
const PANE = { width: 560, height: 530 }

const STYLE = `
  body { margin: 0; padding: 0 8px 8px; background: #0b6577; display: grid; grid-template-columns: 1fr 1fr; gap: 0 8px }
  p { grid-column: 1 / -1; margin: 0; color: #fff; font: 600 21px/52px system-ui; text-align: center }
  img { border-radius: 6px }`

// Only a node that is built has a dashboard.
const built = new URL('../../dist/src/index.js', import.meta.url).href
const { createServer } = (await import(built)) as typeof import('../../src/index.ts')

const browser = await launchChromium()
const dir = await mkdtemp(join(tmpdir(), 'skerry-picture-'))
const office = await start('office')
const link = await LinkProxy.open(office.url)
const shop = await start('shop3', link.url)
try {
  await office.state.set(PATH, { name: 'Dark coffee', price: 8.12 })
  await writeFile(PICTURE, animatedPng(await play(await open(shop.url), await open(office.url))))
} finally {
  await Promise.all([browser.close(), shop.close(), office.close()])
  link.close()
  await rm(dir, { recursive: true })
}

async function start(id: string, leader?: string) {
  const node = await createServer({
    id,
    leader,
    port: 0,
    data: join(dir, id),
    history: { '**': 5 },
  })
  await node.listen()
  return node
}

async function open(url: string): Promise<Page> {
  const page = await browser.newPage({ viewport: PANE })
  await page.goto(`${url}/#data?open=${PATH}`)
  return page
}

async function play(left: Page, right: Page): Promise<Frame[]> {
  const canvas = await browser.newPage({
    viewport: { width: 2 * PANE.width + 24, height: PANE.height + 60 },
  })
  const frames: Frame[] = []
  const frame = async (
    caption: string,
    durationMs: number,
    ...awaited: string[]
  ): Promise<void> => {
    let images = ''
    for (const page of [left, right]) {
      for (const text of awaited) await page.getByText(text).first().waitFor()
      await page.getByRole('heading', { name: 'Skerry' }).click()
      images += `<img src="data:image/png;base64,${(await page.screenshot()).toString('base64')}">`
    }
    await canvas.setContent(`<style>${STYLE}</style><p>${caption}</p>${images}`)
    frames.push({ png: await canvas.screenshot(), durationMs })
  }
  await frame('1. A shop and its office have the same price.', 2000, 'Created by office')
  link.cut()
  await frame('2. The link breaks.', 1500, 'Disconnected from', 'may have changed this')
  await edit(left, '5.25')
  await edit(right, '8.45')
  await frame(
    '3. Both go on working, and both change the price.',
    3000,
    '1 change waits',
    'lacks this change',
  )
  link.heal()
  await left.getByText('overruled').waitFor()
  await frame(
    '4. The link is back. Both agree, and the history keeps the other price.',
    3500,
    'live, ',
    'Changed by office',
  )
  return frames
}

async function edit(page: Page, price: string): Promise<void> {
  await page.getByRole('button', { name: 'Edit' }).click()
  await page.getByLabel('price', { exact: true }).fill(price)
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Changed by').waitFor()
}
