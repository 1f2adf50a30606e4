import { describe, expect, test, vi } from 'vitest'
import { VirtualEnv } from './sim/env.ts'
import type { SkerryError } from '../../src/core/errors.ts'
import { Coordinator } from '../../src/events/coordinator.ts'
import { Handoff } from '../../src/events/repair/handoff.ts'
import { Hints } from '../../src/events/repair/hints.ts'
import type { CoordinatorOptions } from '../../src/events/options.ts'
import { Records } from '../../src/events/log/records.ts'
import type { Answer } from '../../src/events/peers/storage.ts'
import { MemoryEngine } from '../../src/store/memory.ts'

/** A coordinator that stores at once, with one peer that does as a test says. */
function pair(options: Partial<CoordinatorOptions>) {
  const env = new VirtualEnv()
  const coordinator = new Coordinator(
    { put: (_key, _event, callback) => callback() },
    { env, replicationFactor: 2, ...options },
  )
  const peer = { answer: (callback: Answer, _key: string): void => callback() }
  coordinator.on('_put', (_peer, key, _event, callback) => peer.answer(callback, key))
  coordinator.addPeer({ id: 'a' })
  return { env, coordinator, peer }
}

const refuse = (callback: Answer) => callback(new Error('refused'))
const codeOf = (error: SkerryError) => error.code

async function reasons(coordinator: Coordinator): Promise<string[]> {
  const found: string[] = []
  for await (const { reason } of coordinator.underReplicated()) found.push(reason)
  return found
}

describe('anything beyond a limit is refused or listed, never lost', () => {
  test('maxInFlight: one more put is refused, and taken again once another has ended', async () => {
    const { env, coordinator, peer } = pair({ maxInFlight: 2 })
    peer.answer = () => undefined
    const waiting = [1, 2].map((n) => coordinator.put(`key${n}`, n).catch(codeOf))
    await coordinator.ready()
    await expect(coordinator.put('key3', 3).catch(codeOf)).resolves.toBe('SKERRY_EVENTS_OVERLOADED')
    await env.advance(5_000)
    expect(await Promise.all(waiting)).toEqual(Array(2).fill('SKERRY_EVENTS_TIMEOUT'))
    peer.answer = (callback) => callback()
    await expect(coordinator.put('key3', 3)).resolves.toMatchObject({ acknowledged: true })
  })

  test('maxHints: without room for a hint the event is listed with that reason', async () => {
    const { env, coordinator, peer } = pair({ maxHints: 1 })
    peer.answer = refuse
    for (const key of ['key1', 'key2']) await coordinator.put(key, key, 'ONE')
    await coordinator.settled()
    expect(coordinator.status()).toMatchObject({ hints: 1, underReplicated: 2 })
    expect((await reasons(coordinator))[1]).toBe('no room for a hint to a')
    peer.answer = (callback) => callback()
    await env.advance(10_000)
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0 })
  })

  test('maxUnderReplicated: while the list is full, puts are refused', async () => {
    const { env, coordinator, peer } = pair({ maxUnderReplicated: 1 })
    peer.answer = refuse
    await coordinator.put('key1', 1, 'ONE')
    await coordinator.settled()
    await expect(coordinator.put('key2', 2, 'ONE').catch(codeOf)).resolves.toBe(
      'SKERRY_EVENTS_OVERLOADED',
    )
    peer.answer = (callback) => callback()
    await env.advance(10_000)
    await expect(coordinator.put('key2', 2)).resolves.toMatchObject({ acknowledged: true })
  })

  test('hintWindowMs: a hint for a peer that stays offline is dropped, and its event stays listed', async () => {
    const { env, coordinator } = pair({ hintWindowMs: 60_000 })
    coordinator.setAvailable('a', false)
    await coordinator.put('key', 1, 'ONE')
    await coordinator.settled()
    await env.advance(50_000)
    expect(coordinator.status()).toMatchObject({ hints: 1, underReplicated: 1 })
    await env.advance(400_000)
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 1 })
    expect(await reasons(coordinator)).toEqual(['a was away for longer than hints are kept'])
    coordinator.setAvailable('a', true)
    await env.advance(1)
    expect(coordinator.status().underReplicated).toBe(0)
  })
})

describe('handing over', () => {
  const HINTS = 200

  async function hinted(options: Partial<CoordinatorOptions>) {
    const { env, coordinator, peer } = pair(options)
    coordinator.setAvailable('a', false)
    for (let n = 0; n < HINTS; n++) await coordinator.put(`key${1_000 + n}`, n, 'ONE')
    await coordinator.settled()
    expect(coordinator.status().hints).toBe(HINTS)
    const taken: string[] = []
    peer.answer = (callback, key) => {
      taken.push(key)
      callback()
    }
    return { env, coordinator, peer, taken }
  }

  test('is throttled to so many hints a second', async () => {
    const { env, coordinator, taken } = await hinted({ hintsPerSecond: 64 })
    coordinator.setAvailable('a', true)
    for (let second = 1; second <= 3; second++) {
      await env.advance(999)
      expect(taken).toHaveLength(64 * second)
      await env.advance(1)
    }
    expect(taken).toHaveLength(HINTS)
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0, handedOff: HINTS })
  })

  test('continues where it was interrupted, and tells nobody twice what was taken', async () => {
    const { env, coordinator, peer, taken } = await hinted({ hintsPerSecond: 100_000 })
    const take = peer.answer
    peer.answer = (callback, key) => (taken.length < 100 ? take(callback, key) : refuse(callback))
    coordinator.setAvailable('a', true)
    await env.advance(1_000)
    expect(taken).toHaveLength(100)
    expect(coordinator.status().hints).toBe(HINTS - 100)
    peer.answer = take
    await env.advance(20_000)
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0 })
    expect(new Set(taken).size).toBe(HINTS)
    expect(taken).toHaveLength(HINTS)
  })

  test('ends with the page in which a copy failed: no further one is sent before the next try', async () => {
    const env = new VirtualEnv()
    const hints = new Hints(new Records(new MemoryEngine()), env, HINTS)
    for (let n = 0; n < HINTS; n++) await hints.add('a', `key${1_000 + n}`, '1')
    const asked: string[] = []
    const done = () => Promise.resolve()
    const handoff = new Handoff({
      ...{ env, hints, hintWindowMs: 60_000, hintsPerSecond: 100_000 },
      ...{ delivered: done, expired: done, refused: done, isClosed: () => false },
      deliver: async (_target, { key }) => {
        if (asked.push(key) === 100) throw new Error('the disk is full')
      },
    })
    const run = handoff.run('a')
    await env.advance(60_000)
    // Two pages of 64, and of these all but the one that failed.
    expect(await run).toBe(127)
    expect(asked).toHaveLength(128)
    expect(hints.total).toBe(HINTS - 127)
  })
})

test('a peer that answers after it was given up has the event: its hint goes, and it is not asked again', async () => {
  const { env, coordinator, peer } = pair({})
  const asked: Answer[] = []
  peer.answer = (callback) => asked.push(callback)
  await coordinator.put('key', 1, 'ONE')
  await env.advance(5_000)
  await coordinator.settled()
  expect(coordinator.status()).toMatchObject({ hints: 1, underReplicated: 1 })
  asked[0]!()
  await coordinator.settled()
  expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0 })
  await env.advance(60_000)
  expect(asked).toHaveLength(1)
})

describe('a failed write leaves the hints as they are on the disk', () => {
  async function hintsOnFailingDisk() {
    const engine = new MemoryEngine()
    const hints = new Hints(new Records(engine), new VirtualEnv(), 1)
    await hints.open()
    const failOnce = () => vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('disk full'))
    return { hints, failOnce, stored: () => hints.page('a', undefined, 10) }
  }

  test('a hint that was not stored takes no room, and can be stored later', async () => {
    const { hints, failOnce, stored } = await hintsOnFailingDisk()
    failOnce()
    await expect(hints.add('a', 'key', '1')).rejects.toThrow('disk full')
    expect(hints.total).toBe(0)
    expect(await hints.add('a', 'key', '1')).toBe(true)
    expect(await stored()).toMatchObject([{ key: 'key' }])
  })

  test('a hint that was not deleted still counts, and can be deleted later', async () => {
    const { hints, failOnce, stored } = await hintsOnFailingDisk()
    await hints.add('a', 'key', '1')
    failOnce()
    await expect(hints.remove('a', ['key'])).rejects.toThrow('disk full')
    expect(hints.total).toBe(1)
    await hints.remove('a', ['key'])
    expect(await stored()).toEqual([])
  })
})
