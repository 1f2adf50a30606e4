import { expect, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { Dialer } from '../../src/sync/link/dialer.ts'
import type { Link } from '../../src/sync/link/link.ts'
import type { Channel } from '../../src/sync/protocol/transport.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'

const LOST = skerryError('LINK_CLOSED', 'cut')

/** Starts a dialer whose jitter is always at its maximum. Nobody answers until `line.isUp` is set. */
async function dialing(urls = ['a']) {
  const env = Object.assign(new VirtualEnv(), { random: () => 1 })
  const timers = vi.spyOn(env, 'setTimer')
  const line = { isUp: false, tookMs: 0, dialed: [] as string[], reported: [] as string[] }
  const channel = { close: vi.fn() }
  const link = { open: true, peer: { nodeId: 'peer' }, close: vi.fn() }
  const whenUnlinked = vi.fn((_peer: string, callback: () => void) => callback())
  const dial = async (url: string) => {
    line.dialed.push(url)
    await Promise.resolve()
    env.advance(line.tookMs)
    if (line.isUp) return channel as unknown as Channel
    throw new Error('refused')
  }
  const dialer = new Dialer(
    {
      ...{ env, transport: { dial }, admission: { whenUnlinked } },
      link: () => link as unknown as Link,
      emit: (event) => void ('reason' in event && line.reported.push(String(event.reason))),
    },
    urls,
    false,
  )
  /** Waits for so many attempts, and returns the pause before each. */
  const pauses = async (count: number) => {
    const found: number[] = []
    while (found.length < count) {
      found.push(timers.mock.lastCall![0])
      env.advance(found.at(-1)!)
      await passTime(env, 0)
    }
    return found
  }
  const connect = async () => {
    line.isUp = true
    await pauses(1)
    dialer.opened()
    line.isUp = false
  }
  dialer.start()
  await passTime(env, 0)
  return { env, dialer, line, channel, link, whenUnlinked, pauses, connect }
}

test('pauses between dials double up to 25 s, and up to 10 s of a failed attempt count as pause', async () => {
  const { dialer, line, pauses } = await dialing()
  expect(await pauses(9)).toEqual([250, 500, 1000, 2000, 4000, 8000, 16_000, 25_000, 25_000])
  expect(dialer).toMatchObject({ failures: 10, lastError: 'refused' })
  line.tookMs = 4000
  expect(await pauses(2)).toEqual([25_000, 21_000])
  line.tookMs = 20_000
  expect(await pauses(2)).toEqual([21_000, 15_000])
})

test('all addresses are tried before each pause', async () => {
  const { line, pauses } = await dialing(['a', 'b'])
  expect(await pauses(4)).toEqual([0, 500, 0, 2000])
  expect(line.dialed.join('')).toBe('ababa')
})

test.each([
  [9999, 2000],
  [10_000, 250],
])('after a link of %d ms the next pause is %d ms', async (heldMs, pauseMs) => {
  const { env, dialer, pauses, connect } = await dialing()
  await pauses(2)
  await connect()
  env.advance(heldMs)
  dialer.ended(LOST)
  expect(await pauses(1)).toEqual([pauseMs])
})

test('a dial failure is reported again after a link was open, but the loss of that link is not', async () => {
  const { dialer, line, pauses, connect } = await dialing(['a', 'b'])
  await pauses(1)
  await connect()
  dialer.ended(LOST)
  await pauses(4)
  expect(line.reported).toEqual(['refused', 'refused', 'refused', 'refused'])
})

test('a peer is not dialed while its own link to this node is open', async () => {
  const { env, dialer, line, link, whenUnlinked, connect } = await dialing()
  await connect()
  whenUnlinked.mockImplementation(() => undefined)
  link.open = false
  dialer.ended(skerryError('LINK_REPLACED', 'peer'))
  expect(env.timers).toBe(0)
  whenUnlinked.mock.lastCall![1]()
  expect([env.timers, line.reported]).toEqual([1, ['refused']])
})

test('a hurried dialer skips its pause, unless it is linked or stopped', async () => {
  const { env, dialer, line } = await dialing()
  line.isUp = true
  for (let times = 0; times < 2; times++) {
    dialer.hurry()
    await passTime(env, 0)
    expect([line.dialed.length, env.timers]).toEqual([2, 0])
  }
  dialer.ended(LOST)
  dialer.stop()
  dialer.hurry()
  dialer.readdress(['b'])
  expect([line.dialed.length, env.timers]).toEqual([2, 0])
})

test('new addresses close the link only if they omit its address, and are tried from the first', async () => {
  const { env, dialer, line, link, connect } = await dialing()
  dialer.readdress(['b', 'a'])
  await passTime(env, 0)
  expect([line.dialed, env.timers]).toEqual([['a', 'b'], 1])
  await connect()
  dialer.readdress(['c', 'd', 'a'])
  expect([dialer.url, line.dialed.length, link.close.mock.calls.length]).toEqual(['a', 3, 0])
  dialer.readdress(['c'])
  expect(link.close).toHaveBeenCalledOnce()
})

test.each([true, false])(
  'a dial that ends after a stop leaves nothing behind: %s',
  async (isUp) => {
    const { env, dialer, line, channel } = await dialing()
    line.isUp = isUp
    dialer.hurry()
    dialer.stop()
    await passTime(env, 0)
    expect([dialer.link, env.timers]).toEqual([undefined, 0])
    expect(channel.close).toHaveBeenCalledTimes(Number(isUp))
  },
)

test('the failure of an attempt that a later one has replaced does not count', async () => {
  const { env, dialer } = await dialing()
  dialer.hurry()
  dialer.readdress(['b'])
  await passTime(env, 0)
  expect([dialer.failures, env.timers]).toEqual([2, 1])
})
