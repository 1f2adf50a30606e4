import { expect, test } from 'vitest'
import { type SkerryError, skerryError } from '../../src/core/errors.ts'
import { LinkQuality } from '../../src/sync/fleet/link-quality.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { alone, ack } from './alone.ts'

const LOST = skerryError('LINK_TIMEOUT', 1)
const lagOf = (...ages: number[]) =>
  ages.map((seconds) => ({ key: 'a', entries: 1, seconds, more: false }))

test('the lost links of each peer count for 15 minutes, up to 100', () => {
  const env = new VirtualEnv()
  const quality = new LinkQuality(env)
  const losses = () => ['a', 'b'].map((peer) => quality.of(peer).recentLosses)
  for (let n = 0; n < 101; n++) quality.noteEnd('a', LOST)
  env.advance(899_999)
  quality.noteEnd('b', LOST)
  expect(losses()).toEqual([100, 1])
  env.advance(1)
  expect(losses()).toEqual([0, 1])
})

test.each(['LINK_REPLACED', 'NODE_REWOUND', 'STORE_FULL'])(
  'a link that either side ends with %s does not count as a lost link',
  (name) => {
    const quality = new LinkQuality(new VirtualEnv())
    const code = `SKERRY_${name}`
    quality.noteEnd('a', { code } as SkerryError)
    quality.noteEnd('a', { code: 'SKERRY_LINK_CLOSED', cause: { code } } as SkerryError)
    expect(quality.of('a').recentLosses).toBe(0)
  },
)

test('a peer is late from when any pattern lags by 30 s, until none does or its link ends', () => {
  const env = new VirtualEnv()
  const quality = new LinkQuality(env)
  const lateAfter = (...ages: number[]) => {
    quality.noteLag('a', lagOf(...ages))
    env.advance(1000)
    return quality.of('a').lateMs
  }
  const late = [lateAfter(29.9), lateAfter(0, 30), lateAfter(99), lateAfter(1), lateAfter(30)]
  expect(late).toEqual([0, 1000, 2000, 0, 1000])
  quality.noteEnd('a', LOST)
  expect(quality.of('a').lateMs).toBe(0)
})

test('the status shows the lateness of a linked peer, and the lost links of an offline one', async () => {
  const { node, inStep, write, hold, pass } = await alone()
  const peer = await inStep()
  await write(['users/1', 'users/2'])
  await peer.say(ack(1))
  await hold(31_000, peer)
  await node.sync.measureLag()
  await hold(2000, peer)
  expect(node.sync.peers).toMatchObject([{ lateMs: 2000, recentLosses: 0 }])
  await peer.hangUp()
  await node.sync.measureLag().then(() => pass(2000))
  expect(node.sync.peers).toMatchObject([{ lateMs: 0, recentLosses: 1 }])
})
