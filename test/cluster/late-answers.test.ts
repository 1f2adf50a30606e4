import { describe, expect, test } from 'vitest'
import { Detector } from '../../src/cluster/health/detector.ts'
import { newMember } from '../../src/cluster/member.ts'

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
