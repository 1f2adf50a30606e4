import type { Page } from 'playwright-core'
import { elapsed } from '../lib/load.ts'

const SAMPLE_MS = 500
const MAX_SAMPLES = 120

/** The processor time that an idle browser may use in one sample. */
const IDLE_MS = 20

export interface Cost {
  /** The processor time of all the browser's processes. */
  readonly cpuMs: number
  /** The page's heap after a garbage collection. */
  readonly heapMb: number
}

/** Measures some work in a page, including what it leaves to do in the background. */
export async function measureCost(page: Page, work: () => Promise<unknown>): Promise<Cost> {
  const browser = await page.context().browser()!.newBrowserCDPSession()
  async function readCpuMs(): Promise<number> {
    const { processInfo } = await browser.send('SystemInfo.getProcessInfo')
    return processInfo.reduce((sum, { cpuTime }) => sum + cpuTime * 1000, 0)
  }
  async function readCpuMsWhenIdle(): Promise<number> {
    let before = await readCpuMs()
    for (let samples = 0; samples < MAX_SAMPLES; samples++) {
      await elapsed(SAMPLE_MS)
      const now = await readCpuMs()
      if (now - before <= IDLE_MS) return now
      before = now
    }
    throw new Error('the browser does not become idle')
  }
  const before = await readCpuMsWhenIdle()
  await work()
  const cpuMs = (await readCpuMsWhenIdle()) - before
  await browser.detach()
  const tab = await page.context().newCDPSession(page)
  await tab.send('HeapProfiler.collectGarbage')
  const { usedSize } = await tab.send('Runtime.getHeapUsage')
  await tab.detach()
  return { cpuMs, heapMb: usedSize / 1e6 }
}
