import { expect } from 'vitest'
import { WebSocket } from 'ws'
import { defineAction, runAction } from '../../../../src/client.ts'
import type { ServerOptions } from '../../../../src/index.ts'
import type { tablet } from '../../../client/offline/tablet.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { EVERY_VERB, LoneNode } from './scene.ts'

// An app whose action has effects that its users can't read.

export interface Sale {
  readonly ticket: string
  readonly seat: string
  readonly number: number
}

type Paths = {
  'seats/*': Sale
  'bills/*': Sale
  'numbers/*': { last: number }
  'totals/*': { sold: number }
}

export const sell = defineAction<Paths>()({
  async run(read, { ticket, seat }: Omit<Sale, 'number'>, { refuse }) {
    if (await read.get(`seats/${seat}`)) refuse(`${seat} is taken`)
    const number = ((await read.get('numbers/bill'))?.data.last ?? 0) + 1
    const sale = { ticket, seat, number }
    return [
      { op: 'set', path: `seats/${seat}`, data: sale },
      { op: 'set', path: `bills/${number}`, data: sale },
      { op: 'set', path: 'numbers/bill', data: { last: number } },
      { op: 'add', path: 'totals/all', data: { sold: 1 } },
    ]
  },
})

export const USERS = ['ada', 'bob', 'eve']
export const KEPT = ['seats/*']
export const CLERK = [
  { verbs: ['read'], paths: KEPT },
  { verbs: ['write'], paths: ['sell/*', 'notes/*'] },
]

export type Tablet = ReturnType<typeof tablet>

export async function openBilling(options: ServerOptions = {}): Promise<LoneNode> {
  const clerks = Object.fromEntries(USERS.map((user) => [user, CLERK]))
  const tokenFile = await tokenFileOf({ boss: EVERY_VERB, ...clerks })
  return LoneNode.open({ tokenFile, actions: { 'sell/*': sell }, ...options })
}

/** Connects a device. Resolves to its client once that is up to date, or waits for the end of a pause. */
export async function visit(device: Tablet, node: LoneNode) {
  const client = await device.start(node)
  let isCaughtUp = false
  void Promise.allSettled([client.sync.caughtUp()]).then(() => (isCaughtUp = true))
  const isPaused = () => client.sync.state.lastError?.code === 'SKERRY_ACTIONS_PAUSED'
  await expect.poll(() => isCaughtUp || isPaused(), { interval: 5 }).toBe(true)
  return client
}

/** Sells a seat by a connected device, which then leaves. */
export async function sellOn(device: Tablet, node: LoneNode, seat: string, ticket = seat) {
  const client = await device.visit(node)
  await runAction(client, 'sell/*', sell, { ticket, seat })
  await client.sync.caughtUp()
  await client.close()
}

/** Like {@link sellOn}, but the device hears nothing more once it has sent the call. */
export async function sellUnanswered(device: Tablet, node: LoneNode, seat: string, ticket = seat) {
  let isDeaf = false
  let cut = () => {}
  class Deaf extends WebSocket {
    override send(text: string): void {
      isDeaf ||= text.includes('"op":"deliver"')
      cut = () => this.terminate()
      super.send(text)
    }
    override emit(event: string, ...details: unknown[]): boolean {
      return !(isDeaf && event === 'message') && super.emit(event, ...details)
    }
  }
  const client = await device.visit(node, { WebSocket: Deaf })
  const calling = runAction(client, 'sell/*', sell, { ticket, seat })
  await expect.poll(() => node.dataAt(`seats/${seat}`), { interval: 5 }).toMatchObject({ ticket })
  const ended = Promise.allSettled([calling, client.close()])
  cut()
  await ended
}
