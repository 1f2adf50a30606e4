import { expect, test } from 'vitest'
import type { SyncEvent } from '../../src/sync/event.ts'
import type { Channel } from '../../src/sync/protocol/transport.ts'
import { Loop, loopNode, put } from './loop.ts'

const HOUR_MS = 3_600_000
/** A window of 1 MiB takes about so long at 8 kB/s. */
const QUEUE_S = 130

test('a slow, saturated link is not mistaken for a wrong clock, and a wrong clock is still detected over it', async () => {
  const loop = new Loop()
  const queue: { dueS: number; send: () => void }[] = []
  let nowS = 0
  const dial = async (url: string): Promise<Channel> => {
    const channel = await loop.dial(url)
    const send = channel.send.bind(channel)
    // The queue towards the leader fills up after the handshake.
    channel.send = (frame) => {
      if (nowS === 0) send(frame)
      else queue.push({ dueS: nowS + Math.min(nowS, QUEUE_S), send: () => send(frame) })
    }
    return channel
  }
  const events: string[] = []
  const onEvent = ({ type }: SyncEvent) => void events.push(type)
  const office = await loopNode(loop, 'office', { onEvent })
  const shop = await loopNode(loop, 'shop', { leader: 'office', transport: { dial }, onEvent })
  const pass = async (seconds: number) => {
    for (const end = nowS + seconds; nowS < end;) {
      await loop.settled()
      nowS += 2
      for (const { env } of [office, shop]) env.advance(2000)
      await put(shop, 'sales/1', nowS)
      while (queue[0] !== undefined && queue[0].dueS <= nowS) queue.shift()!.send()
    }
  }
  await pass(600)
  expect(events).toEqual(['linked', 'linked'])
  for (const { sync } of [office, shop]) expect(sync.status().links[0]!.clockOffsetMs).toBe(0)
  office.env.stepClock(HOUR_MS)
  await pass(20)
  expect(events).toContain('drifted')
  expect(shop.store.time()).toBe(office.env.now())
})
