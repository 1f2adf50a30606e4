import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import { Client, type ClientOptions } from '../../../src/client.ts'
import type { Platform } from '../../../src/client/platform.ts'
import { system } from '../../../src/client/system.ts'
import { ManualEnv } from '../../state/manual-env.ts'

export const HOUR_MS = 3_600_000

/** A real client whose wall clock is decades wrong, and whose timers run only when the test says so. */
export class Device {
  readonly client: Client
  /** The tokens that the app was handed, with their nodes. */
  readonly saved: { token: string; node: string }[] = []
  /** The status of each request for a renewal, once the client has dealt with it; 0 for a network failure. */
  readonly answers: number[] = []
  /** Runs between the node's answer and its arrival. */
  inTransit = (): unknown => undefined
  asked = 0
  readonly window = new EventTarget()
  readonly #timers = new ManualEnv()
  #sleptMs = 0

  constructor(url: string | string[], options: ClientOptions = {}) {
    const platform: Platform = {
      ...system,
      globals: {
        addEventListener: this.window.addEventListener.bind(this.window),
        removeEventListener: this.window.removeEventListener.bind(this.window),
      },
      nowMs: () => this.#timers.monotonicMs() + this.#sleptMs,
      after: (delayMs, callback) => this.#timers.setTimer(delayMs, callback),
      fetch: async (address, request) => {
        if (!address.endsWith('/refresh')) return system.fetch(address, request)
        this.asked++
        let status = 0
        try {
          const answer = await system.fetch(address, request)
          const body = await answer.json()
          await this.inTransit()
          status = answer.status
          return Object.assign(answer, { json: async () => body })
        } finally {
          setImmediate(() => this.answers.push(status))
        }
      },
    }
    const onToken: ClientOptions['onToken'] = ({ token }, node) => this.saved.push({ token, node })
    this.client = new Client(url, { WebSocket, onToken, ...options }, platform)
    onTestFinished(async () => void (await this.client.close()))
  }

  static async online(url: string | string[], options: ClientOptions): Promise<Device> {
    const device = new Device(url, options)
    await device.wake()
    return device
  }

  /** Sleeps with timers paused, then runs them for 30 s, and waits for the renewals that this starts. */
  async wake(sleptHours = 0): Promise<void> {
    // An answer restarts the timer of the heartbeat.
    await this.client.get('sales/1')
    this.#sleptMs += sleptHours * HOUR_MS
    await this.run(30_000)
  }

  async run(ms: number): Promise<void> {
    this.#timers.advance(ms)
    await expect.poll(() => this.answers.length).toBe(this.asked)
  }
}
