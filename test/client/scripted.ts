import { onTestFinished, vi } from 'vitest'
import { type ClientOptions, connect } from '../../src/client.ts'
import { greetingJson } from '../../src/core/protocol/greeting.ts'
import { separated } from '../../src/core/protocol/joined.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { HELLO } from './greeting.ts'
import { LastingEngine } from './offline/lasting.ts'

// The client loads this on demand, which simulated time would not wait for.
await import('../../src/client/offline/session/device.ts')

export const NOW_MS = 1_767_602_580_000

/** A request as the client sent it. */
interface Request {
  readonly id: number
  readonly op: string
  readonly path?: string
  readonly version?: string
  readonly data?: unknown
}

/** A socket whose node is played by the test. */
export class ScriptedSocket extends EventTarget {
  readyState = 1
  /** The requests, without the settings that begin each connection. They arrive a microtask after their call. */
  readonly sent: Request[] = []

  send(text: string): void {
    const requests = separated(text).map((request) => JSON.parse(request) as Request)
    this.sent.push(...requests.filter(({ path }) => path !== 'pieces'))
  }

  close(): void {
    this.readyState = 3
  }

  all(op: string): Request[] {
    return this.sent.filter((request) => request.op === op)
  }

  async say(id: number, body: unknown): Promise<void> {
    this.dispatchEvent(new MessageEvent('message', { data: `${id}\n${JSON.stringify(body)}` }))
    await pass()
  }

  /** Sends the greeting, and answers an offline client's question about the time. */
  async greet(hello: object = {}): Promise<void> {
    await this.sayHello(hello)
    for (const { id, path } of this.all('ping'))
      await this.say(id, { result: path === 'time' ? Date.now() * 1e6 : null })
  }

  /** Greets, but leaves the client's question for the time unanswered. */
  async sayHello(hello: object): Promise<void> {
    const greeting = greetingJson({ ...HELLO, ...hello }, BigInt(Date.now()) * 1_000_000n)
    await this.say(0, JSON.parse(greeting))
  }

  async end(): Promise<void> {
    this.dispatchEvent(new Event('close'))
    await pass()
  }
}

/** Advances the fake timers, and lets all pending promises and imports settle. */
export async function pass(ms = 0): Promise<void> {
  await vi.advanceTimersByTimeAsync(ms)
  for (let turn = 0; turn < 3; turn++) await turnEnd()
}

/** A client in a page with fake timers and storage in memory. Each retry waits the longest time. */
export async function scriptedClient(options: ClientOptions = {}, urls = ['127.0.0.1:1']) {
  vi.useFakeTimers({ now: NOW_MS, toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] })
  const random = vi.spyOn(crypto, 'getRandomValues').mockImplementation((values) => {
    new Uint8Array(values.buffer).fill(255)
    return values
  })
  const [window, document] = [new EventTarget(), new EventTarget()]
  const page = {
    window,
    document: Object.assign(document, { visibilityState: 'visible' }),
    navigator: { onLine: true },
    fetch: vi.fn(() => Promise.resolve({ status: 400 })),
    addEventListener: window.addEventListener.bind(window),
    removeEventListener: window.removeEventListener.bind(window),
    indexedDB: null,
    BroadcastChannel: undefined,
  }
  for (const [name, value] of Object.entries(page)) vi.stubGlobal(name, value)
  const sockets: ScriptedSocket[] = []
  class WebSocket extends ScriptedSocket {
    constructor() {
      super()
      sockets.push(this)
    }
  }
  const storage = options.offline ? { storage: async () => new LastingEngine() } : {}
  const client = connect(urls, { WebSocket, ...storage, ...options })
  onTestFinished(async () => {
    // The test has closed this client and started another, whose cleanup came first.
    if (!vi.isFakeTimers()) return
    await Promise.all([client.close(), pass(5000)])
    random.mockRestore()
    vi.useRealTimers()
    vi.unstubAllGlobals()
  })
  await vi.dynamicImportSettled()
  await pass()
  return { client, sockets, page, socket: () => sockets.at(-1)! }
}

export function entry(path: string, data: unknown, created = 1) {
  return { created, updated: 0, index: path.split('/').at(-1), path, data }
}

export function snapshot(data: unknown, version = 'v1') {
  return { snapshot: true, version, data }
}
