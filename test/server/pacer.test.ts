import { expect, test } from 'vitest'
import { LinkPacer } from '../../src/server/links/pacer.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const settled = () => new Promise(setImmediate)

/** A pacer at which `count` peers have asked for a turn. `stall` lets time pass while no timer runs. */
async function crowd(count: number) {
  const env = new VirtualEnv()
  let stalledMs = 0
  const pacer = new LinkPacer({
    monotonicMs: () => env.monotonicMs() + stalledMs,
    setTimer: (delayMs, run) => env.setTimer(delayMs, run),
  })
  const [order, ends, refusals]: [number[], (() => void)[], string[]] = [[], [], []]
  const ask = (more: number) => {
    for (let n = 0; n < more; n++) {
      pacer.turn().then(
        (end) => (order.push(n), ends.push(end)),
        ({ code }: { code: string }) => refusals.push(code),
      )
    }
    return settled()
  }
  const pass = (ms: number, stallMs = 0) => ((stalledMs += stallMs), env.advance(ms), settled())
  const finish = () => (ends.splice(0).forEach((end) => end()), settled())
  await ask(count)
  return { pacer, order, ends, refusals, ask, pass, finish }
}

test('eight handshakes run at a time, and each one that ends admits exactly one more', async () => {
  const { order, ends } = await crowd(20)
  expect(order).toHaveLength(8)
  for (let times = 0; times < 3; times++) ends[0]!()
  await settled()
  expect(order).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8])
})

test('an idle server admits more handshakes while they are slow, and resets the limit for the next burst', async () => {
  const { ends, ask, pass, finish } = await crowd(100)
  await pass(1000)
  expect(ends).toHaveLength(28)
  while (ends.length > 0) await finish()
  await ask(100)
  expect(ends).toHaveLength(8)
})

test('a server whose event loop is late admits fewer handshakes, but never none', async () => {
  const { ends, pass, finish } = await crowd(100)
  const running = []
  for (let round = 0; round < 3; round++) {
    await pass(50, 1000)
    await finish()
    running.push(ends.length)
  }
  expect(running).toEqual([4, 2, 2])
})

test('a peer is refused before its own timeout, and all are when the links end', async () => {
  const { pacer, refusals, ask, pass } = await crowd(10)
  await pass(50, 5000)
  await ask(1)
  expect(refusals).toEqual([])
  await pass(50, 1000)
  pacer.refuseAll(Object.assign(new Error(), { code: 'ended' }))
  await settled()
  expect(refusals).toEqual(['SKERRY_LINKS_BUSY', 'SKERRY_LINKS_BUSY', 'ended'])
})
