import { listed } from '../../core/fleet/format.ts'
import type { Shop } from '../../features/users/admin-api.ts'
import type { Verdict } from '../../features/status/verdict.ts'
import { visible } from '../json.ts'
import { Panel, Pill } from '../parts.tsx'
import { dayAndTime } from '../time.ts'

const STATES = {
  outdated: { tone: 'warn', label: 'lacks a change', rank: 0 },
  unseen: { tone: 'warn', label: 'has no users yet', rank: 1 },
  current: { tone: 'good', label: 'up to date', rank: 2 },
  indirect: { tone: 'neutral', label: 'through its region', rank: 3 },
} as const

/** Shows which followers have the latest change, and what other nodes report, such as a locked user. */
export function Shops({ shops, verdict }: { shops: readonly Shop[]; verdict: Verdict }) {
  const reports = verdict.items.filter(({ kind, from }) => kind === 'people' && from !== undefined)
  if (shops.length + reports.length === 0) return null
  const sorted = [...shops].sort((a, b) => STATES[a.state].rank - STATES[b.state].rank)
  return (
    <Panel title="Nodes">
      {reports.map(({ node, says }) => (
        <p key={`${node} ${says}`} class="banner warn">
          {node} {visible(says)}
        </p>
      ))}
      <ul class="user-shops" aria-label="Nodes">
        {sorted.map(({ node, place, state, asOfMs, fault }) => (
          <li key={node}>
            <span>
              <strong>{node}</strong> <code class="quiet">{place}</code>
            </span>
            <Pill tone={fault ? 'bad' : STATES[state].tone}>{STATES[state].label}</Pill>
            {asOfMs !== undefined && (
              <p class="quiet hint">Its users are as of {dayAndTime(asOfMs)}.</p>
            )}
            {fault && <p class="quiet hint">{visible(fault)}</p>}
          </li>
        ))}
      </ul>
      <p class="quiet hint">
        A disconnected node gets changes when it reconnects. Until then, it still admits removed
        users.
      </p>
    </Panel>
  )
}

/** A summary for narrow screens, on which the followers come after all users. */
export function LaggingShops({ shops }: { shops: readonly Shop[] }) {
  const names = shops.filter(({ state }) => state === 'outdated').map(({ node }) => node)
  if (names.length === 0) return null
  return <p class="banner warn user-lagging">A change has not reached {listed(names)} yet.</p>
}
