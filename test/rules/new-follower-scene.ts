import { expect } from 'vitest'
import { defineAction } from '../../src/client.ts'
import type { Env } from '../../src/core/env.ts'
import type { Server, ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { GRACE_MS } from '../../src/sync/first-sync.ts'
import { lineTo } from '../client/offline/tablet.ts'
import { runningNode } from '../server/running.ts'

export const NOT_SYNCED = 'SKERRY_NOT_SYNCED'
export const SEED = { vat: 0 }
export const ONLY_NEW = { ifNoneMatch: '*' }

export const seed = defineAction()({
  run: async (read) =>
    (await read.get('settings')) ? [] : [{ op: 'set', path: 'settings', data: SEED }],
})

export const actions: ServerOptions['actions'] = {
  'seed/*': seed,
  'create/*': { run: () => [{ op: 'set', path: 'settings', data: SEED, ...ONLY_NEW }] },
  'book/*': { run: (_read, _args, { id }) => [{ op: 'set', path: `bookings/${id}`, data: 1 }] },
}

/** Creates a clock on which the timers of the grace period's length run out only by `endGrace`. */
export function holdGrace() {
  const held = new Set<() => void>()
  const env: Env = {
    ...machineEnv,
    setTimer(delayMs, callback) {
      if (delayMs !== GRACE_MS) return machineEnv.setTimer(delayMs, callback)
      const run = () => held.delete(run) && callback()
      held.add(run)
      return () => held.delete(run)
    },
  }
  return { env, endGrace: () => [...held].forEach((run) => run()) }
}

/** Starts a follower whose reads no longer wait for its first sync. */
export async function followerAfterGrace(options: ServerOptions): Promise<Server> {
  const { env, endGrace } = holdGrace()
  const node = await runningNode(options, env)
  endGrace()
  return node
}

/** An office with settings, and a new shop whose line to it is cut. */
export async function unlinkedShop(options: ServerOptions = {}, officeOptions: ServerOptions = {}) {
  const office = await runningNode(officeOptions)
  await office.state.set('settings', { vat: 25 })
  const line = await lineTo(office)
  line.cut()
  const shop = await followerAfterGrace({ leader: line.url, ...options })
  return { office, line, shop }
}

/** Resolves to the entry at a path, or to the code of the error. */
export const tryGet = ({ state }: Server, path: string) =>
  state.get(path).catch(({ code }: { code: string }) => code)

export const untilSynced = (node: Server) =>
  expect.poll(() => tryGet(node, 'missing'), { timeout: 20_000 }).toBeNull()
