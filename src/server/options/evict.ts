import { covers, intersect } from '../../core/path.ts'
import { DURATION, durationMs } from './duration.ts'
import type { ResolvedKey } from './keys.ts'
import { byPath, invalid, text } from './kinds.ts'

/** The option type of `evict`. An age needs its unit, so that 90 days are not misread as 90 milliseconds. */
export const ages = byPath(
  '<glob=age>',
  text('<age>', 'an age with the unit s, m, h or d, such as 90d', DURATION),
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
    result.set(glob, durationMs(age))
  }
  return result
}
