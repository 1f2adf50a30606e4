import type { Locator, Page } from 'playwright-core'
import { expect } from 'vitest'

export const PHONE = { viewport: { width: 375, height: 667 }, hasTouch: true }

const declining = new WeakSet<Page>()

/** Confirms each question of a page, except during a stray tap. Adds its alerts to `alerts`. */
export function answerDialogs(page: Page, alerts: string[]): void {
  page.on('dialog', (dialog) => {
    if (dialog.type() === 'alert') alerts.push(dialog.message())
    void (declining.has(page) ? dialog.dismiss() : dialog.accept())
  })
}

/**
 * Taps a button, and the same spot again once `changed` resolves. The user did not mean the second tap, and so declines
 * its question. The page needs `answerDialogs`.
 */
export async function doubleTap(button: Locator, changed: () => Promise<unknown>): Promise<void> {
  const page = button.page()
  // The page may replace the button at any moment, so its box can't be measured beforehand.
  await page.evaluate("addEventListener('pointerdown', ({ x, y }) => (window.tapped = { x, y }))")
  await button.tap()
  const { x, y } = await page.evaluate<{ x: number; y: number }>('tapped')
  await changed()
  declining.add(page)
  await page.touchscreen.tap(x, y)
  // A page answers only once its question is closed.
  await page.evaluate('new Promise(requestAnimationFrame)')
  declining.delete(page)
}

/** Checks that neither the page nor an open dialog scrolls sideways. */
export async function expectToFit(page: Page): Promise<void> {
  const overflow = `Math.max(...[...document.querySelectorAll('html, dialog')].map(
    (element) => element.scrollWidth - element.clientWidth))`
  expect(await page.evaluate(overflow)).toBe(0)
}
