import { counted, spanOf } from '../../core/fleet/format.ts'
import type { NodeStatus } from '../../index.ts'

/** The most followers whose lists `skerry status` prints, oldest first; `--json` has all. */
const MAX_ROWS = 50

/** Shows how many users can sign in at a node, and the age of the user list there and at its followers. */
export function userRows({ people }: NodeStatus, nowMs = Date.now()): string[][] {
  if (people === undefined) return []
  const { count, list, followers } = people
  const ageOf = ({ asOfMs, current }: { asOfMs: number | undefined; current: boolean }): string => {
    if (asOfMs === undefined) return 'no list yet'
    return current ? 'list is current' : `list is ${spanOf(nowMs - asOfMs)} old`
  }
  const from = list ? ` at ${list.place ?? 'no place'}, ${ageOf(list)}` : ''
  const oldest = followers.toSorted((a, b) => (a.asOfMs ?? 0) - (b.asOfMs ?? 0)).slice(0, MAX_ROWS)
  const more = followers.length - oldest.length
  return [
    ['users', `${counted(count, 'user')} here${from}`],
    ...oldest.map(({ node, place = 'no place', asOfMs, linked, outdated }) => {
      const current = linked && !outdated && list?.current !== false
      const lacks = outdated ? ', and lacks a change' : ''
      return ['users', `${node} at ${place}, ${ageOf({ asOfMs, current })}${lacks}`]
    }),
    ...(more > 0 ? [['users', `and ${more} more; see --json`]] : []),
  ]
}
