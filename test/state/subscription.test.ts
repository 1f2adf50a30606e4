import { expect, test } from 'vitest'
import { Subscription } from '../../src/state/live/subscription.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

test('a subscriber that was slow once and has caught up stays subscribed', () => {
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
    ...{ lag: () => undefined, collapsed: () => undefined, closed: () => undefined },
  })
  bufferedBytes = 2 * 1024 * 1024
  subscription.deliver({ text: 'patch' })
  bufferedBytes = 0
  subscription.drained()
  env.advance(120_000)
  expect(ended).toEqual([])
})

const MIB = 1024 * 1024

/** A subscription whose view answers each request for a snapshot at once. */
function subscribed() {
  const [env, log] = [new VirtualEnv(), [] as string[]]
  const subscriber = {
    bufferedBytes: 0,
    frame({ text }: { text: string }) {
      log.push(text)
      if (text === 'bad') throw new Error('mine')
    },
    ended: (reason: string) => void log.push(reason),
  }
  const subscription: Subscription = new Subscription(subscriber, env, {
    needsSnapshot: () => subscription.resume([{ text: 'snapshot' }]),
    lag: () => undefined,
    collapsed: () => void log.push('collapsed'),
    closed: () => void log.push('closed'),
  })
  const deliver = (bufferedBytes: number, text?: string) => {
    subscriber.bufferedBytes = bufferedBytes
    subscription.deliver(text === undefined ? undefined : { text })
  }
  return { env, log, subscriber, subscription, deliver }
}

test('patches are sent up to a buffer of 1 MiB, and a snapshot once it has drained', () => {
  const { log, subscriber, subscription, deliver } = subscribed()
  deliver(MIB, 'first')
  for (const text of ['second', 'third']) deliver(MIB + 1, text)
  subscription.drained()
  expect(log).toEqual(['first', 'collapsed'])
  subscriber.bufferedBytes = MIB
  subscription.drained()
  expect(log.slice(2)).toEqual(['snapshot'])
})

test.each([
  ['patch', false, 'patch'],
  ['patch', true, 'collapsed'],
  [undefined, false, 'collapsed'],
])('behind a buffered snapshot, %s (drained since: %s) ends as %s', (text, isDrained, outcome) => {
  const { log, subscriber, subscription, deliver } = subscribed()
  subscriber.bufferedBytes = 5 * MIB
  subscription.catchUp()
  subscriber.bufferedBytes = 0
  if (isDrained) subscription.drained()
  deliver(6 * MIB, text)
  expect(log).toEqual(['snapshot', outcome])
})

test('a subscriber is dropped 30 s after its buffer has last shrunk', () => {
  const { env, log, subscriber, deliver } = subscribed()
  deliver(3 * MIB, 'patch')
  subscriber.bufferedBytes--
  env.advance(59_999)
  expect(log).toEqual(['collapsed'])
  env.advance(1)
  expect(log).toEqual(['collapsed', 'closed', 'stuck'])
})

test('a closed subscription gets nothing, and leaves no timer', () => {
  const { env, log, subscription, deliver } = subscribed()
  deliver(3 * MIB, 'patch')
  subscription.close()
  subscription.catchUp()
  subscription.end('stopped')
  expect([log, env.timers]).toEqual([['collapsed', 'closed'], 0])
})

test('a subscriber that throws gets none of the following messages', () => {
  const { log, subscription, deliver } = subscribed()
  subscription.resume([{ text: 'bad' }, { text: 'next' }])
  deliver(3 * MIB, 'patch')
  expect(log).toEqual(['bad', 'closed', 'failed'])
})
