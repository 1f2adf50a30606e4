import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { expect, onTestFinished, test, type TestContext } from 'vitest'
import type { FileReference } from '../../src/client.ts'
import { scratchDir } from '../cli/command.ts'
import { outcome } from '../features/files/scene.ts'
import { runningNode } from '../server/running.ts'
import { bundle } from './bundle.ts'
import { Cutter } from './cutter.ts'
import { type BrowserEngine, firefox, privateWebKit, webKit } from './engines.ts'
import type { HistoryDriver } from './pages/history.ts'

type Leaving = 'leave' | 'back' | 'leaveAmidSales' | 'leaveAmidStarts'

interface Answer {
  readonly id: number
  readonly value?: unknown
  readonly error?: string
}

let script: Promise<string> | undefined

/** Serves a site whose pages ask for their calls. */
async function site() {
  const text = await (script ??= bundle('test/browser/pages/history.ts'))
  const answers = new Map<number, Answer>()
  let waiting: ServerResponse | undefined
  let calls = 0
  const server = createServer((request, response) => {
    if (request.url === '/page.js') return void response.end(text)
    if (request.url !== '/call') {
      response.setHeader('content-type', 'text/html; charset=utf-8')
      return void response.end('<!doctype html><script src="/page.js"></script>A page')
    }
    void json(request).then((answer) => {
      answers.set((answer as Answer).id, answer as Answer)
      waiting = response
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())

  async function send(...call: unknown[]): Promise<number> {
    await expect.poll(() => waiting?.destroyed, { message: 'a page is shown' }).toBe(false)
    waiting!.end(JSON.stringify([++calls, ...call]))
    waiting = undefined
    return calls
  }
  async function call<N extends Exclude<keyof HistoryDriver, Leaving>>(
    name: N,
    ...given: Parameters<HistoryDriver[N]>
  ) {
    const id = await send(name, ...given)
    await expect.poll(() => answers.has(id), { message: `${name} has ended` }).toBe(true)
    const { value, error } = answers.get(id)!
    if (error !== undefined) throw new Error(error)
    return value as Awaited<ReturnType<HistoryDriver[N]>>
  }
  /** The next call goes to the page that is shown afterwards. */
  const navigate = <N extends Leaving>(name: N, ...given: Parameters<HistoryDriver[N]>) =>
    send(name, ...given)
  /** Runs a step that ends the page's open request. A call would be lost if it answered that request. */
  async function interrupt(step: () => Promise<void>): Promise<void> {
    await expect.poll(() => waiting?.destroyed, { message: 'a page is shown' }).toBe(false)
    waiting = undefined
    await step()
  }
  return { call, navigate, interrupt, port: (server.address() as AddressInfo).port }
}

async function scene(context: TestContext, engine: BrowserEngine = webKit) {
  const whyMissing = engine.whyMissing()
  if (whyMissing !== undefined) context.skip(whyMissing)
  const node = await runningNode({ allowedOrigins: ['*'], insecure: true })
  await node.state.set('stock/lamp', { sold: 0 })
  const line = await Cutter.open(Number(new URL(node.url).port))
  const { port, ...page } = await site()
  const browser = await engine.open(`http://127.0.0.1:${port}/#${line.host}`, scratchDir())
  const open = async (isEncrypted = false) => {
    await page.call('open', 'app', isEncrypted)
    await page.call('caughtUp')
  }
  const goOffline = async () => {
    line.cut()
    await expect.poll(() => page.call('state')).toMatchObject({ online: false })
  }
  /** The number of sales at the node, and what its counter says. */
  const totals = async () => [
    (await node.state.keys('sales/*')).length,
    (await node.state.get<{ sold: number }>('stock/lamp'))!.data.sold,
  ]
  return { ...page, node, line, browser, open, goOffline, totals }
}

test('in WebKit: after a page is left amid writes, the next one can write, and each write counts once', async (context) => {
  const { call, navigate, open, goOffline, line, totals } = await scene(context)
  await open()
  // Without a connection, the page always has a transaction open.
  await goOffline()
  let expected = 0
  for (const round of ['a', 'b', 'c']) {
    await navigate('leaveAmidSales', round)
    await call('open', 'app')
    await call('sell', `sales/${round}`)
    await navigate('back')
    expect(await call('isRestored')).toBe(true)
    expected += 1 + (await call('sold'))
    expect(await call('sales')).toHaveLength(expected)
  }
  line.mend()
  await call('caughtUp')
  expect(await totals()).toEqual([expected, expected])
})

test('in Firefox: after a page is left amid writes, the next one can write, and no write counts twice', async (context) => {
  const { call, navigate, open, totals, node } = await scene(context, firefox)
  for (const round of ['a', 'b', 'c']) {
    await open()
    await call('sell', `sales/${round}`)
    await navigate('leaveAmidSales', round)
  }
  await open()
  expect(await call('sales')).toEqual((await node.state.keys('sales/*')).sort())
  const [sales, counted] = await totals()
  expect(sales).toBeGreaterThanOrEqual(3)
  expect(counted).toBe(sales)
})

test('in WebKit: a page that is left while it creates its storage does not block the next one', async (context) => {
  const { call, navigate, node } = await scene(context)
  await navigate('leaveAmidStarts')
  expect(await call('useStarted')).toBeGreaterThan(0)
  await navigate('back')
  expect(await call('isRestored')).toBe(true)
  const count = await call('useStarted')
  await expect.poll(() => node.state.keys('starts/*')).toHaveLength(count)
})

test("in WebKit: Back shows the next page's writes at once, and delivers the pending one", async (context) => {
  const { call, navigate, open, goOffline, line, totals } = await scene(context)
  await open()
  await navigate('leave')
  await open()
  await call('sell', 'sales/online')
  await call('caughtUp')
  await goOffline()
  expect(await call('sell', 'sales/offline')).toBe('pending')
  await navigate('back')
  expect(await call('isRestored')).toBe(true)
  expect(await call('sales')).toEqual(['sales/offline', 'sales/online'])
  expect(await call('state')).toMatchObject({ pending: 1 })
  line.mend()
  await call('caughtUp')
  expect(await totals()).toEqual([2, 2])
})

test('in WebKit: Back after a sign-out shows none of the erased data', async (context) => {
  const { call, navigate, open, line } = await scene(context)
  await open()
  await call('sell', 'sales/private')
  await call('caughtUp')
  await navigate('leave')
  await open()
  await call('erase')
  line.cut()
  await navigate('back')
  expect(await call('isRestored')).toBe(true)
  expect(await call('sales')).toMatch(/^SKERRY_CLIENT_(ERASED|CLOSED)$/)
  expect(await call('state')).toMatchObject({ error: 'SKERRY_CLIENT_ERASED' })
})

test('in WebKit: a private window with encryption stores a photo, and delivers it', async (context) => {
  const { call, open, node } = await scene(context, privateWebKit)
  await open(true)
  const photo: FileReference = await call('putPhoto', 'sales/1')
  await expect.poll(() => outcome(node, 'sales/1', photo)).toBe('whole')
})

test('in WebKit: after the loss of the storage process, no write is lost, and new ones are durable', async (context) => {
  const { call, navigate, open, goOffline, interrupt, browser, line, totals } = await scene(context)
  await open()
  await goOffline()
  await call('sell', 'sales/before')
  await interrupt(browser.killStorageProcess!)
  // A write that meets the loss may fail, and has then written nothing.
  await expect.poll(() => call('sell', 'sales/after')).toBe('pending')
  await navigate('leave')
  line.mend()
  await open()
  expect(await totals()).toEqual([2, 2])
})
