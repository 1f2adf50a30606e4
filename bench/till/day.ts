import { deepStrictEqual } from 'node:assert'
import type { Page } from 'playwright-core'
import { median } from '../lib/figures.ts'
import { elapsed } from '../lib/load.ts'
import type { Backend } from './backends.ts'
import type { Article } from './catalogue.ts'
import { type Cost, measureCost } from './cost.ts'
import type { openLine } from './line.ts'
import type { Turns } from './turns.ts'

export const WAITING = 5000
const ROUNDS = 3
const RELOADS = 9
/** The lines of a sale, and the number of different sales. Only the articles in those have a stock. */
const LINES = 4
const BASKETS = 250
const EARLY_SCANS = 10
const PAGE = 50
const SUGGESTIONS = 20
const KEYSTROKES = ['S', 'Se', 'Sen', 'Seno', 'Senod', 'T', 'To', 'Tor', 'Tori', 'Toril']

/** The time for the browser to notice a cut, and to end what the last step has left to do. */
const SETTLE_MS = 500

export interface Scene {
  readonly openTab: () => Promise<Page>
  readonly line: Awaited<ReturnType<typeof openLine>>
  readonly backend: Backend
  readonly articles: readonly Article[]
  readonly endsAfterReloads: boolean
}

export type Times = Readonly<Record<string, number | undefined>>

/** Plays a till's day in a page that has one of `pages/` as the global `side`. Checks each answer. Times are in ms, the heap in MB. */
export async function* playDay(scene: Scene): Turns<Times> {
  const { line, backend, articles } = scene
  let page = await scene.openTab()
  const names = articles.map(({ name }) => name).sort()
  const spread = (count: number, offset: number) =>
    Array.from({ length: count }, (_, n) => articles[(n * articles.length) / count + offset]!)
  const online = async (code: string, input?: unknown) => {
    line.restore()
    const { ms } = await timed(page, code, [input])
    line.cut()
    await elapsed(SETTLE_MS)
    return ms
  }
  const checked = async (code: string, inputs: readonly unknown[], right: readonly unknown[]) => {
    const { ms, results } = await timed(page, code, inputs)
    deepStrictEqual(results, right)
    return ms
  }
  const OPEN = '(window.till ??= await side.open(location.origin))'
  const scan = (some: readonly Article[]) =>
    checked(
      `return (await ${OPEN}.find(input)).name`,
      some.map(({ barcode }) => barcode),
      some.map(({ name }) => name),
    )
  const firstPages = (count: number) =>
    checked(
      'return (await till.page(input)).map(({ name }) => name)',
      Array(count).fill(PAGE),
      Array(count).fill(names.slice(0, PAGE)),
    )
  let sold = 0
  const sales = (count: number) =>
    Array.from({ length: count }, () => ({
      ...{ id: `s${1_000_000 + sold++}`, at: new Date().toISOString(), till: 3, cents: 1234 },
      lines: spread(LINES, sold % BASKETS).map(({ id, cents }) => ({ id, cents, amount: 1 })),
    }))

  await backend.stock?.create(Array.from({ length: BASKETS }, (_, n) => spread(LINES, n)).flat())
  yield
  const firstSync = await online(`await ${OPEN}.load()`)
  await timed(page, 'await till.index?.()')
  const [reloads, firstSorts, loads, blocks] = [[] as number[], [] as number[], [] as number[], [0]]
  const earlyScans: number[] = []
  const takeBlocks = () =>
    page.evaluate<number[]>('blocks.splice(0).map(({ duration }) => duration)')
  for (let round = 0; round < RELOADS; round++) {
    yield
    await page.reload()
    const loadMs = await page.evaluate<number>('performance.now()')
    reloads.push(loadMs + (await scan(spread(1, 77 + round))))
    firstSorts.push(await firstPages(1))
    earlyScans.push(await scan(spread(EARLY_SCANS, 100 + round)))
    loads.push(
      ...(await page.evaluate<number[]>('till.warmUp?.().then(() => [performance.now()]) ?? []')),
    )
    await elapsed(SETTLE_MS)
    blocks.push(...(await takeBlocks()))
  }
  const costs: Cost[] = []
  for (let round = 0; round < ROUNDS; round++) {
    yield
    await backend.write(spread(10, 20 + round).map((article) => ({ ...article, cents: 2 })))
    // Chromium delays a tab's WebSockets by seconds once many have failed, as they have in all these reloads.
    await page.close()
    page = await scene.openTab()
    line.restore()
    const startApp = async () => {
      await scan(spread(1, 77 + round))
      await firstPages(1)
      await scan(spread(EARLY_SCANS, 100 + round))
      await timed(page, 'await (till.catchUp ?? till.pull)()')
    }
    costs.push(await measureCost(page, startApp))
    line.cut()
  }
  const start = {
    startCpu: median(costs.map(({ cpuMs }) => cpuMs)),
    startHeap: median(costs.map(({ heapMb }) => heapMb)),
    reload: median(reloads),
    firstSort: median(firstSorts),
    earlyBarcode: median(earlyScans),
    load: loads.length > 0 ? median(loads) : undefined,
  }
  if (scene.endsAfterReloads) return start
  yield
  await page.close()
  page = await scene.openTab()
  await scan(spread(1, 0))
  await firstPages(1)
  await timed(page, 'await till.warmUp?.()')
  yield
  const barcode = await scan(spread(50, 1))
  const firstPage = await firstPages(10)
  const keystroke = await checked(
    `return (await till.prefix(input, ${SUGGESTIONS})).map(({ name }) => name)`,
    KEYSTROKES,
    KEYSTROKES.map((text) => names.filter((name) => name.startsWith(text)).slice(0, SUGGESTIONS)),
  )
  const reconnects: number[] = []
  for (let round = 0; round <= 2 * ROUNDS; round++) {
    yield
    const changed = spread(10, 3 + round).map((article) => ({ ...article, cents: 1 }))
    await backend.write(changed)
    if (round > ROUNDS) await backend.restart()
    const code = `await till.pull()
      for (const { barcode } of input)
        if ((await till.find(barcode)).cents !== 1) throw new Error('an old price')`
    reconnects.push(await online(code, changed))
  }
  blocks.push(...(await takeBlocks()))
  const [saleTimes, deliveries] = [[] as number[], [] as number[]]
  for (let round = 0; round < ROUNDS; round++) {
    yield
    await timed(page, 'await till.sellAll(input)', [sales(WAITING)])
    saleTimes.push((await timed(page, 'await till.sell(input)', sales(30))).ms)
    // No till makes thousands of sales in one task.
    await takeBlocks()
    yield
    deliveries.push(await online('await till.deliver()'))
    blocks.push(...(await takeBlocks()))
    deepStrictEqual(await backend.countSales(), sold)
    if (backend.stock) deepStrictEqual(await backend.stock.total(), -LINES * sold)
  }
  return {
    ...{ firstSync, barcode, firstPage, keystroke },
    ...{ sale: median(saleTimes), delivery: median(deliveries) },
    ...{ ...start, firstReconnect: reconnects[0], afterRestart: median(reconnects.slice(-ROUNDS)) },
    ...{ reconnect: median(reconnects.slice(1, -ROUNDS)), block: Math.max(...blocks) },
  }
}

/** Runs the body of a function in the page, once for each `input`. Returns its results, and its mean time. */
function timed(page: Page, code: string, inputs: readonly unknown[] = [null]) {
  return page.evaluate<{ ms: number; results: unknown[] }>(`(async () => {
    const [inputs, results] = [${JSON.stringify(inputs)}, []]
    const run = async (input) => { ${code} }
    let ms = 0
    for (const input of inputs) {
      await new Promise((resolve) => setTimeout(resolve))
      const began = performance.now()
      results.push(await run(input))
      ms += performance.now() - began
    }
    return { ms: ms / inputs.length, results }
  })()`)
}
