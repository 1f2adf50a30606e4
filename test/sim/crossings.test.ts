import { expect, test } from 'vitest'
import { Crossings } from '../../src/sim/crossings.ts'
import type { Network } from '../../src/sim/network.ts'
import { encodeFrame } from '../../src/sync/protocol/frame.ts'

// Each message is written as its sender, receiver, path and timestamp.
test.each([
  ['an answer to an older version', 1, ['a b x 2', 'b a x 1', 'a b x 2']],
  ['a second answer to one older version', 2, ['a b x 2', 'b a x 1', 'a b x 2', 'a b x 2']],
  ['a repeat without a cause', 2, ['a b x 2', 'a b x 2']],
  ['a repeat after an echo', 3, ['a b x 2', 'b a x 2', 'a b x 2']],
  ['a repeat after a newer version', 2, ['a b x 2', 'b a x 3', 'a b x 2']],
  ['a repeat after a version of another path', 2, ['a b x 2', 'b a y 1', 'a b x 2']],
  ['a repeat after a version from another peer', 2, ['a b x 2', 'c a x 1', 'a b x 2']],
])('with %s, the count of crossings is %i', (_, times, messages) => {
  const network = {} as Network
  const crossings = new Crossings(network)
  for (const message of messages) {
    const [from = '', to = '', path = '', stamp = ''] = message.split(' ')
    const entries = [{ path, created: BigInt(stamp), updated: 0n, origin: '', data: '1' }]
    network.tap!(from, to, encodeFrame(1, { kind: 'changes', since: 0, upTo: 1, entries }))
  }
  expect(crossings.most.times).toBe(times)
})
