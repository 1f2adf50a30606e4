import { expect, test } from 'vitest'
import { PeerClock } from '../../src/sync/clock/peer-clock.ts'
import { PING_INTERVAL_MS, Wire } from '../../src/sync/link/wire.ts'
import { Partials } from '../../src/sync/large-entries/partials.ts'
import { encodeFrame } from '../../src/sync/protocol/frame.ts'
import { decodeFrame } from '../../src/sim/frames.ts'
import { ManualEnv } from '../state/manual-env.ts'
import { Loop, LoopChannel } from './loop.ts'

test('the side that opened a link pings as it answers, and by itself once the other one is silent', async () => {
  const loop = new Loop()
  const env = new ManualEnv()
  const [peer, channel] = LoopChannel.pair(loop)
  const heard: string[] = []
  const closed = () => undefined
  peer.listen({ frame: (bytes) => heard.push(decodeFrame(bytes).message.kind), closed })
  const clock = new PeerClock({ env, leads: false, time: () => env.now() })
  const host = { env, partials: new Partials(env.hash), partsFrom: Infinity }
  const ignore = {
    message: closed,
    measured: closed,
    carried: () => undefined,
    tick: closed,
    closed,
  }
  new Wire(host, channel, { clock, dialed: true }, ignore)
  let frames = 0
  const after = async (ms: number, isPinged: boolean) => {
    env.advance(ms)
    if (isPinged) peer.send(encodeFrame(frames++, { kind: 'ping', clock: env.now() }))
    await loop.settled()
    return heard.splice(0)
  }
  expect(await after(0.7 * PING_INTERVAL_MS, true)).toEqual(['pong', 'ping'])
  expect(await after(0, true)).toEqual(['pong'])
  expect(await after(0.9 * PING_INTERVAL_MS, false)).toEqual([])
  expect(await after(0.1 * PING_INTERVAL_MS, true)).toEqual(['pong', 'ping'])
  expect(await after(2 * PING_INTERVAL_MS, false)).toEqual(['ping'])
})
