import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Connection } from '../../src/client/connection.ts'
import type { SocketClass } from '../../src/client/platform.ts'
import { Identity } from '../../src/client/identity.ts'
import { system } from '../../src/client/system.ts'
import { greetingJson } from '../../src/core/protocol/greeting.ts'
import { HELLO } from './greeting.ts'

/** A socket that neither opens nor ends by itself. */
class Waiting extends EventTarget {
  static readonly dialed: Waiting[] = []
  readonly readyState = 0

  constructor() {
    super()
    Waiting.dialed.push(this)
  }

  send(): void {}

  close(): void {}

  /** The node introduces itself. */
  greet(): void {
    this.dispatchEvent(new MessageEvent('message', { data: `0\n${greetingJson(HELLO, 1n)}` }))
  }

  fail(): void {
    this.dispatchEvent(new Event('error'))
  }
}

const window = new EventTarget()

beforeEach(() => {
  Waiting.dialed.length = 0
  vi.useFakeTimers()
  // Each wait is as long as it may be.
  vi.spyOn(crypto, 'getRandomValues').mockImplementation((values) => {
    new Uint8Array(values.buffer).fill(255)
    return values
  })
  vi.stubGlobal('addEventListener', window.addEventListener.bind(window))
  vi.stubGlobal('removeEventListener', window.removeEventListener.bind(window))
})
afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  vi.unstubAllGlobals()
})

/** A connection that has failed so often that it waits for long before the next try, with that one under way. */
async function discouraged(): Promise<Connection> {
  const target = { urls: ['ws://127.0.0.1:1/_skerry/live'], tokens: () => () => undefined }
  const ignore = (): void => undefined
  const user = {
    identity: new Identity({ ending: ignore, changed: ignore }, false),
    dialing: ignore,
    opened: ignore,
    message: ignore,
    lost: ignore,
    refused: ignore,
    mayMove: () => true,
  }
  const WebSocket = Waiting as unknown as SocketClass
  const connection = new Connection(
    { ...target, WebSocket, onToken: ignore, platform: system },
    user,
  )
  await vi.advanceTimersByTimeAsync(0)
  for (let waitMs = 250; waitMs <= 16_000; waitMs *= 2) {
    Waiting.dialed.at(-1)!.fail()
    await vi.advanceTimersByTimeAsync(waitMs)
  }
  expect(Waiting.dialed).toHaveLength(8)
  return connection
}

test('if the network returns during a connection attempt that then fails, the next attempt follows quickly', async () => {
  const connection = await discouraged()
  window.dispatchEvent(new Event('online'))
  Waiting.dialed.at(-1)!.fail()
  await vi.advanceTimersByTimeAsync(250)
  expect(Waiting.dialed).toHaveLength(9)
  connection.close()
})

test('renewing an open connection redials quickly', async () => {
  const connection = await discouraged()
  connection.renew()
  expect(Waiting.dialed).toHaveLength(8)
  Waiting.dialed.at(-1)!.greet()
  connection.renew()
  await vi.advanceTimersByTimeAsync(250)
  expect(Waiting.dialed).toHaveLength(9)
  connection.close()
})

test('a successful connection resets the backoff, however many attempts it took', async () => {
  const connection = await discouraged()
  Waiting.dialed.at(-1)!.greet()
  Waiting.dialed.at(-1)!.fail()
  await vi.advanceTimersByTimeAsync(250)
  expect(Waiting.dialed).toHaveLength(9)
  connection.close()
})
