import { covers, intersect } from '../../core/path.ts'
import type { ResolvedKey } from './keys.ts'
import { byPath, invalid, text } from './kinds.ts'

const UNIT_MS = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** The option type of `evict`. An age needs its unit, so that 90 days are not misread as 90 milliseconds. */
export const ages = byPath(
  '<glob=age>',
  text('<age>', 'an age with the unit s, m, h or d, such as 90d', /^[1-9]\d{0,6}[smhd]$/),
)

/**
 * Converts the option `evict` to milliseconds by glob.
 * @throws SKERRY_OPTION_INVALID unless each glob lies under a pushed key, and overlaps no other
 */
export function evictionAges(
  evict: Readonly<Record<string, string>>,
  keys: readonly ResolvedKey[],
): ReadonlyMap<string, number> {
  const result = new Map<string, number>()
  for (const [glob, age] of Object.entries(evict)) {
    if (!keys.some(({ path, direction }) => direction === 'push' && covers(path, glob)))
      invalid('evict', glob, 'only entries under a pattern of --push-key can be evicted')
    const other = [...result.keys()].find((each) => intersect(each, glob) !== undefined)
    if (other !== undefined) invalid('evict', glob, `'${other}' overlaps with it`)
    result.set(glob, parseInt(age) * UNIT_MS[age.at(-1) as keyof typeof UNIT_MS])
  }
  return result
}
