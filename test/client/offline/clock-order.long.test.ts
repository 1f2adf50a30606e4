import { expect, test } from 'vitest'
import { releasedBuild } from '../../released/builds.ts'
import { byTier } from '../../support/tiers.ts'
import { play, silentErrors, type Situation, SITUATIONS, TITLE } from './clock-table.ts'

// A stride of 5 shares no factor with the table's dimensions, so the sample has every value of each.
const played = SITUATIONS.filter((_, at) => at % byTier(5, { soak: 1 }) === 0)
const isCorrected = ({ rival }: Situation) => rival === 'a till' || rival === 'the shop'

test.each(played.filter(isCorrected))(
  `a waiting write is in order or reported: ${TITLE}`,
  async (situation) => {
    expect(silentErrors(await play(situation))).toEqual([])
  },
)

test.each(played.filter((each) => !isCorrected(each)))(
  `a waiting write is in order, reported, or as at nodes of 0.9.0: ${TITLE}`,
  async (situation) => {
    const errors = silentErrors(await play(situation))
    if (errors.length === 0) return
    const { createServer } = await releasedBuild('c1dcbf44')
    const released = silentErrors(await play(situation, createServer))
    expect(errors.filter((error) => !released.includes(error))).toEqual([])
  },
)
