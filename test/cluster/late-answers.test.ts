import { describe, expect, test, vi } from 'vitest'
import { Detector } from '../../src/cluster/health/detector.ts'
import { Followers } from '../../src/cluster/keepers/followers.ts'
import { newMember } from '../../src/cluster/member.ts'
import { VirtualEnv } from '../../src/testing.ts'
import { passTime } from '../rules/time.ts'

describe('the detector', () => {
  /** Its one member has missed its only allowed probe, and the others are being asked. */
  function suspecting() {
    const detector = new Detector({
      intervalMs: 1000,
      timeoutMs: 200,
      concurrency: 1,
      maxFailures: 1,
    })
    detector.watch([newMember({ id: 'a', address: 'x', port: 1 }, 1)], 0)
    const { incarnation } = detector.tick(1000)[0]!
    expect(detector.recordProbe('a', incarnation + 1, 'missed', 1000)).toEqual([])
    detector.recordProbe('a', incarnation, 'missed', 1000)
    return { detector, incarnation }
  }

  test('takes one answer for a probe', () => {
    const { detector, incarnation } = suspecting()
    expect(detector.recordProbe('a', incarnation, 'alive', 1001)).toEqual([])
  })

  test.each([
    [0, false],
    [1, true],
  ])('with a vouch for an incarnation that is %d off declares it dead: %s', (off, isDead) => {
    const { detector, incarnation } = suspecting()
    detector.recordVouch('a', incarnation + off)
    expect(detector.tick(1200).some((one) => one.kind === 'health' && one.status === 'dead')).toBe(
      isDead,
    )
  })
})

describe('a leading keeper', () => {
  function leading(index: number) {
    const env = new VirtualEnv()
    const ask = vi.fn((_peer: string, _message: { type: string }) =>
      Promise.resolve({ term: 1, position: { term: 1, index } }),
    )
    const parts = {
      env,
      ask,
      peers: ['b'],
      heartbeatMs: 100,
      quorumTimeoutMs: 1000,
      sawHigherTerm: vi.fn(),
      lostQuorum: vi.fn(),
    }
    const followers = new Followers({ ...parts, snapshot: () => Promise.resolve({}) } as never)
    followers.begin(1, 'a')
    return { ...parts, followers }
  }

  test.each([
    [200, 'follow'],
    [201, 'replace'],
  ])('tells one that lacks %d changes to %s', async (count, type) => {
    const { env, ask, followers } = leading(0)
    await passTime(env, 0)
    ask.mockRejectedValue(new Error('away'))
    for (let index = 0; index < count; index++)
      followers.append({
        after: { term: 1, index },
        position: { term: 1, index: index + 1 },
        rows: [],
      })
    await passTime(env, 0)
    ask.mockResolvedValueOnce({ term: 1, position: { term: 1, index: 0 } })
    await passTime(env, 100)
    expect(ask.mock.lastCall?.[1].type).toBe(type)
  })

  test('that has ended fails those who wait, and heeds no late answer', async () => {
    const { env, ask, followers, sawHigherTerm } = leading(0)
    await passTime(env, 0)
    ask.mockResolvedValue({ term: 2, position: { term: 2, index: 0 } })
    const confirmed = followers.confirm({ term: 1, index: 0 })
    followers.end()
    await expect(confirmed).rejects.toThrow(/another node leads/)
    await passTime(env, 0)
    expect([sawHigherTerm.mock.calls, env.timers]).toEqual([[], 0])
  })
})
