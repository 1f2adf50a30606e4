import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { defineAction, runAction } from '../../../../src/client.ts'
import type { Env } from '../../../../src/core/env.ts'
import { machineEnv } from '../../../../src/server/machine/env.ts'
import type { ServerOptions } from '../../../../src/index.ts'
import { scratchDir } from '../../../cli/command.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { restoreFrom } from '../../../features/backup/continuous.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { logbook } from '../../logbook.ts'
import { EVERY_VERB, LoneNode } from './scene.ts'

type Paths = {
  'numbers/*': { last: number }
  'addresses/*': { town: string }
  'invoices/*': { number: number; town: string | undefined }
  'stock/*': { left: number }
}

export const sell = defineAction<Paths>()({
  async run(read, { name }: { name: string }) {
    const number = ((await read.get('numbers/invoice'))?.data.last ?? 0) + 1
    const town = (await read.get(`addresses/${name}`))?.data.town
    const writes = [
      { op: 'set', path: 'numbers/invoice', data: { last: number } },
      { op: 'set', path: `invoices/${name}`, data: { number, town } },
      { op: 'add', path: 'stock/lamp', data: { left: -1 } },
    ] as const
    return { result: number, writes }
  },
})

const keep = ['addresses/*', 'stock/*', 'prices/*']
const CLERK = [
  { verbs: ['read'], paths: keep },
  { verbs: ['write'], paths: ['sell/*', 'addresses/*', 'stock/*'] },
]

export const deviceOf = (user: string) => tablet({ keep, token: tokenOf(user) })

export type Device = ReturnType<typeof deviceOf>

/** Holds the timers of 15 s and more, until the test fires them. */
export class LongTimers {
  readonly #held = new Set<{ delayMs: number; callback: () => void }>()
  readonly env: Env = {
    ...machineEnv,
    setTimer: (delayMs, callback) => {
      if (delayMs < 15_000) return machineEnv.setTimer(delayMs, callback)
      const timer = { delayMs, callback }
      this.#held.add(timer)
      return () => void this.#held.delete(timer)
    },
  }

  fire(upToMs: number): void {
    for (const timer of [...this.#held])
      if (timer.delayMs <= upToMs && this.#held.delete(timer)) timer.callback()
  }
}

/** A shop whose continuous backup gets plain writes only together with a decision, or at a stop. */
export class BackedUpShop extends LoneNode {
  readonly to = join(scratchDir(), 'bucket')
  readonly log = logbook()
  readonly timers = new LongTimers()
  override env = this.timers.env
  options!: ServerOptions

  static async create({ backup, ...more }: ServerOptions = {}): Promise<BackedUpShop> {
    const shop = new BackedUpShop()
    shop.options = {
      tokenFile: await tokenFileOf({ boss: EVERY_VERB, ada: CLERK, bob: CLERK, cy: CLERK }),
      actions: { 'sell/*': sell },
      backup: { to: shop.to, within: '1h', ...backup },
      logger: shop.log.logger,
      ...more,
    }
    await shop.start(shop.data, shop.options)
    await shop.state.set('stock/lamp', { left: 101 })
    await expect.poll(() => shop.logged, { interval: 10 }).toContain('a base of the backup')
    await shop.sell('first')
    return shop
  }

  /** Sells without a device, and resolves to the number of the invoice. */
  async sell(name: string): Promise<number> {
    await this.state.push('sell/*', { name })
    await this.server.store.gate?.wait()
    return ((await this.dataAt(`invoices/${name}`)) as { number: number }).number
  }

  /** Copies the bucket. Returns a function that stops the node, and takes the bucket back to that copy. */
  freezeBucket(): () => Promise<void> {
    const copy = scratchDir()
    cpSync(this.to, copy, { recursive: true })
    return async () => {
      await this.server.close()
      rmSync(this.to, { recursive: true })
      cpSync(copy, this.to, { recursive: true })
    }
  }

  /** Loses the machine, with all that the bucket lacks. Then restores and starts the node. */
  async burn(lose = this.freezeBucket()): Promise<void> {
    await lose()
    await this.startOn((await restoreFrom(this.to)).data)
  }

  /** Starts the node, and waits until it has decided whether it reopens. */
  async startOn(data: string, changed: ServerOptions = {}): Promise<void> {
    await this.start(data, { ...this.options, ...changed })
    // This ends the wait for the original node, but not that for a device.
    await expect
      .poll(() => (this.timers.fire(25_000), this.pause), { interval: 10 })
      .not.toBe('bucket')
  }

  get logged(): string {
    return this.log.lines.map(([, message]) => message).join('\n')
  }

  get pause() {
    return this.state.text.parts.pause!.cause
  }
}

/** Queues a sale on a device without a connection. */
export async function sellOffline(device: Device, name: string): Promise<void> {
  await runAction(await device.start(), 'sell/*', { run: () => [] }, { name })
}

/** Connects a device, lets it write, and closes it once it has saved the result. */
export async function writeOn(
  device: Device,
  node: LoneNode,
  write: (client: Awaited<ReturnType<Device['visit']>>) => Promise<unknown> = async () => {},
): Promise<void> {
  const client = await device.visit(node)
  await write(client)
  await client.sync.caughtUp()
  await client.close()
}
