import { expect } from 'vitest'
import * as current from '../../../src/client.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { releasedClient } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'
import { KEPT } from './catalogue.ts'

export const released = await releasedClient('c1dcbf44')
export const ADA = { token: tokenOf('ada') }
export const reading = async (grant: object) => ({
  tokenFile: await tokenFileOf({ ada: [{ verbs: ['read'], paths: [KEPT], ...grant }] }),
})

/** A storage in memory answers within one turn, so a call that takes longer waits for the load. */
export const isEarly = (call: Promise<unknown>) =>
  Promise.race([
    call.then(
      () => true,
      () => true,
    ),
    turnEnd().then(() => false),
  ])

/** Waits until a loading tab has handled its node's greeting, which ends its early answers. */
export const untilGreeted = (tab: current.Client) =>
  expect.poll(() => isEarly(tab.get('articles/1')), { interval: 5 }).toBe(false)
