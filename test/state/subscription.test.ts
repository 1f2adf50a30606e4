import { expect, test } from 'vitest'
import { Subscription } from '../../src/state/live/subscription.ts'
import { VirtualEnv } from '../../tools/testing/env.ts'

test('a subscriber that was slow once and has caught up stays', () => {
  const env = new VirtualEnv(1)
  let bufferedBytes = 0
  const ended: string[] = []
  const subscriber = {
    frame: () => undefined,
    get bufferedBytes() {
      return bufferedBytes
    },
    ended: (reason: string) => void ended.push(reason),
  }
  const subscription: Subscription = new Subscription(subscriber, env, {
    needsSnapshot: () => subscription.resume([{ text: 'all' }]),
    ...{ collapsed: () => undefined, closed: () => undefined },
  })
  bufferedBytes = 2 * 1024 * 1024
  subscription.deliver({ text: 'patch' })
  bufferedBytes = 0
  subscription.drained()
  env.advance(120_000)
  expect(ended).toEqual([])
})
