import type { Item } from '../../features/status/verdict.ts'
import { type Group, groupOf } from '../../features/status/verdict.ts'
import type { FleetNode } from '../../features/status/overview.ts'

/**
 * The shape of a status icon:
 * - `look`: the node has a problem.
 * - `far`: its state is unknown, because the node that relays its reports is unreachable.
 * - `well`: all nodes are healthy.
 */
export type Mark = 'ok' | 'behind' | 'look' | 'away' | 'far' | 'well'

export const MARK_WORDS: Readonly<Record<Exclude<Mark, 'well'>, string>> = {
  ok: 'in sync',
  behind: 'catching up',
  look: 'look into',
  away: 'away',
  far: 'out of sight',
}

const OF_GROUP: Readonly<Record<Group, Mark>> = {
  away: 'away',
  far: 'far',
  behind: 'behind',
  step: 'ok',
}

/** Chooses a node's icon from its state and its most urgent problem. */
export function markOf(node: FleetNode, item: Item | undefined): Mark {
  return item !== undefined && node.state === 'linked' ? 'look' : OF_GROUP[groupOf(node)]
}

export function markClass(mark: Mark, item: Pick<Item, 'urgency'> | undefined): string {
  return `mark ${mark} ${item?.urgency ?? ''}`
}

export function Icon({ mark, item }: { mark: Mark; item?: Pick<Item, 'urgency'> | undefined }) {
  return (
    <svg class={markClass(mark, item)} aria-hidden="true">
      <use href={`#mark-${mark}`} />
    </svg>
  )
}

/** Defines the SVG symbols of all icons, once per page. */
export function Marks() {
  return (
    <svg width="0" height="0" class="unseen" aria-hidden="true">
      <symbol id="mark-ok" viewBox="-8 -8 16 16">
        <circle r="3.6" fill="currentColor" />
      </symbol>
      <symbol id="mark-behind" viewBox="-8 -8 16 16">
        <circle r="4.8" fill="var(--panel)" stroke="currentColor" stroke-width="1.8" />
        <path d="M0-4.8a4.8 4.8 0 0 1 0 9.6z" fill="currentColor" />
      </symbol>
      <symbol id="mark-away" viewBox="-8 -8 16 16">
        <circle r="7" fill="var(--panel)" />
        <path
          d="M-4.4-4.4 4.4 4.4M4.4-4.4-4.4 4.4"
          stroke="currentColor"
          stroke-width="2.6"
          stroke-linecap="round"
        />
      </symbol>
      <symbol id="mark-far" viewBox="-8 -8 16 16">
        <circle r="3.6" fill="var(--panel)" stroke="currentColor" stroke-width="1.4" />
      </symbol>
      <symbol id="mark-look" viewBox="-8 -8 16 16">
        <path
          d="M0-5.6 6 5H-6z"
          fill="currentColor"
          stroke="currentColor"
          stroke-width="1.6"
          stroke-linejoin="round"
        />
      </symbol>
      <symbol id="mark-well" viewBox="-8 -8 16 16">
        <path
          d="M-5.5.5-1.8 4.2 5.5-4"
          fill="none"
          stroke="currentColor"
          stroke-width="2.6"
          stroke-linecap="round"
          stroke-linejoin="round"
        />
      </symbol>
    </svg>
  )
}
