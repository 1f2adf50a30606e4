import { useRef, useState } from 'preact/hooks'
import type { FleetNode } from '../../features/status/overview.ts'
import type { Item } from '../../features/status/verdict.ts'
import {
  CLOCK_OFF_MS,
  type Group,
  groupOf,
  groupsOf,
  NEARLY_FULL,
  type Verdict,
} from '../../features/status/verdict.ts'
import { countOf, spanOf } from '../../features/status/format.ts'
import { viewBackup } from '../backup.tsx'
import { clockOf, useFleet } from '../fleet-view.ts'
import type { Session } from '../session.ts'
import { dayAndTime } from '../time.ts'
import { Details } from './details.tsx'
import { unbrokenUnits } from './items.tsx'
import { Icon, markOf } from './marks.tsx'
import { shortIds } from '../ids.ts'

export interface NodesProps {
  readonly session: Session
  readonly verdict: Verdict
  readonly ofNode: ReadonlyMap<string, Item>
  readonly opened: ReadonlySet<string>
  readonly toggle: (id: string) => void
}

const GROUPS: Readonly<Record<Group | 'all', string>> = {
  all: 'All',
  away: 'Away',
  far: 'Out of sight',
  behind: 'Catching up',
  step: 'In sync',
}

const GROUP_RANKS: readonly Group[] = ['away', 'far', 'behind', 'step']

/** The table of nodes, with filters. Nodes with problems come first. */
export function Nodes(props: NodesProps) {
  const { nodes } = props.verdict.overview
  const [pick, setPick] = useState<Group | 'all'>('all')
  const [words, setWords] = useState('')
  const groups = { all: nodes, ...groupsOf(nodes) }
  const picked = groups[pick].length === 0 ? 'all' : pick
  const shown = groups[picked].filter((node) => textOf(node).includes(words.trim().toLowerCase()))
  return (
    <>
      <header>
        <h2 id="nodes-title">Nodes</h2>
        <div class="picks" role="group" aria-label="Show">
          {Object.entries(GROUPS).map(([name, title]) => {
            const { length } = groups[name as Group]
            return length === 0 ? null : (
              <button
                key={name}
                type="button"
                aria-pressed={name === picked}
                onClick={() => setPick(name as Group)}
              >
                {title} {countOf(length)}
              </button>
            )
          })}
        </div>
        <input
          type="search"
          aria-label="Find a node"
          placeholder="Name, version, state"
          value={words}
          onInput={({ currentTarget }) => setWords(currentTarget.value)}
        />
      </header>
      <NodeTable {...props} shown={shown} />
      {shown.length === 0 && <p class="quiet">No node is like that.</p>}
    </>
  )
}

function textOf(node: FleetNode): string {
  const { id, version = '' } = node
  return `${id} ${GROUPS[groupOf(node)]} ${node.state} ${version} ${clockOf(node)}`.toLowerCase()
}

type Key = (node: FleetNode) => string | number

const COLUMNS: readonly (readonly [title: string, by: Key, down: 1 | -1, isNumber?: true])[] = [
  ['Node', ({ id }) => id, 1],
  ['State', (node) => GROUP_RANKS.indexOf(groupOf(node)), 1],
  ['Since', ({ sinceMs = 0 }) => sinceMs, -1],
  ['Missing changes', ({ missing = 0 }) => missing, -1, true],
  ['Behind by', ({ behindMs }) => behindMs, -1, true],
  ['Clock', ({ clockOffsetMs = 0 }) => Math.abs(Math.round(clockOffsetMs / 1000)), -1],
  ['Version', ({ version = '' }) => version, 1],
  ['Backup', (node) => viewBackup(node).state, 1],
  ['Disk used', ({ disk }) => (disk?.state === 'full' ? 2 : (disk?.used ?? 0)), -1, true],
]

interface Sorting {
  readonly at: number
  readonly down: 1 | -1
}

function NodeTable(props: NodesProps & { readonly shown: readonly FleetNode[] }) {
  const { shown, verdict, ofNode, opened, toggle, session } = props
  const [sorting, setSorting] = useState<Sorting>()
  const { rows, table } = useStableOrder(sorted(shown, verdict, sorting), sorting)
  const sort = (at: number): void => {
    const [, , down] = COLUMNS[at]!
    // A second click reverses the order, and a third restores the order by urgency.
    if (sorting?.at !== at) setSorting({ at, down })
    else setSorting(sorting.down === down ? { at, down: down === 1 ? -1 : 1 } : undefined)
  }
  return (
    <table aria-labelledby="nodes-title" ref={table}>
      <thead>
        <tr>
          {COLUMNS.map(([title, , , isNumber], at) => {
            const is = sorting?.at === at ? sorting : undefined
            const order = is && (is.down < 0 ? 'descending' : 'ascending')
            return (
              <th key={title} scope="col" class={isNumber ? 'num' : ''} aria-sort={order}>
                <button type="button" class="plain" onClick={() => sort(at)}>
                  {title}
                  {is && (is.down < 0 ? ' ↓' : ' ↑')}
                </button>
              </th>
            )
          })}
        </tr>
      </thead>
      <tbody>
        {rows.map((node) => {
          const isOpen = opened.has(node.id)
          const item = ofNode.get(node.id)
          return [
            <Row key={node.id} {...{ node, item, isOpen, verdict, toggle }} />,
            isOpen && <Details key={`${node.id} more`} {...{ node, verdict, session }} />,
          ]
        })}
      </tbody>
    </table>
  )
}

/** Sorts nodes by the chosen column, then by problems and state, then with this node first, then by name. */
function sorted(nodes: readonly FleetNode[], { items, overview }: Verdict, sorting?: Sorting) {
  const ranks = new Map<string, number>()
  for (const { node } of items) if (node && !ranks.has(node)) ranks.set(node, ranks.size)
  const self = overview.nodes[0]!.id
  const urgency = (node: FleetNode): number =>
    ranks.get(node.id) ??
    items.length + 2 * GROUP_RANKS.indexOf(groupOf(node)) + (node.id === self ? 0 : 1)
  const by = sorting && COLUMNS[sorting.at]![1]
  return [...nodes].sort(
    (a, b) =>
      (by ? sorting.down * compare(by(a), by(b)) : 0) ||
      compare(urgency(a), urgency(b)) ||
      compare(a.id, b.id),
  )
}

function compare(a: string | number, b: string | number): number {
  return a < b ? -1 : a > b ? 1 : 0
}

/** Freezes the order of rows while the table has the pointer or the focus, so that no row moves under a click. */
function useStableOrder(rows: readonly FleetNode[], sorting: Sorting | undefined) {
  const table = useRef<HTMLTableElement>(null)
  const last = useRef({ order: [] as readonly string[], sorting })
  const isWatched = table.current?.matches(':hover, :focus-within') === true
  if (isWatched && last.current.sorting === sorting) {
    const places = new Map(last.current.order.map((id, at) => [id, at]))
    const placeOf = ({ id }: FleetNode): number => places.get(id) ?? places.size
    rows = [...rows].sort((a, b) => placeOf(a) - placeOf(b))
  }
  last.current = { order: rows.map(({ id }) => id), sorting }
  return { rows, table }
}

interface RowProps {
  readonly node: FleetNode
  readonly item: Item | undefined
  readonly isOpen: boolean
  readonly verdict: Verdict
  readonly toggle: (id: string) => void
}

const STATES = { linked: 'linked', away: 'away', far: 'out of sight' } as const

function Row({ node, item, isOpen, verdict, toggle }: RowProps) {
  const { id, state, sinceMs, missing, behindMs, clockOffsetMs, version } = node
  const self = verdict.overview.nodes[0]!
  const isOff = state === 'linked' && Math.abs(clockOffsetMs ?? 0) >= CLOCK_OFF_MS
  const urgent = item?.urgency === 'now' ? 'bad' : 'warn'
  const isCutOff = useFleet().cutOffFrom.length > 0 && node === self
  const role = roleOf(node, self)
  return (
    <tr class={state === 'far' ? 'far' : ''}>
      <th scope="row">
        <button
          type="button"
          class="plain name"
          data-node={id}
          aria-expanded={isOpen}
          onClick={() => toggle(id)}
        >
          <Icon mark={markOf(node, item)} item={item} />
          <b>{shortIds(id)}</b>
        </button>
        {role !== '' && <span class="role">{role}</span>}
      </th>
      <td class={`state ${state === 'away' ? urgent : 'fine'}`}>
        {isCutOff ? 'disconnected' : STATES[state]}
      </td>
      <td class="since">{sinceMs === undefined || state === 'far' ? '' : dayAndTime(sinceMs)}</td>
      <td class={`num ${missing ? '' : 'fine'}`} data-head="missing">
        {isCutOff ? 'not known' : missingWords(node)}
      </td>
      <td class="num" data-head="behind by">
        {missing ? spanOf(behindMs) : ''}
      </td>
      <td class={isOff ? 'warn' : 'fine'} data-head="clock">
        {clockOf(node)}
      </td>
      <td class={version === self.version ? 'fine' : ''} data-head="version">
        {version ?? 'not known'}
      </td>
      <Backup node={node} />
      <Disk node={node} />
    </tr>
  )
}

function missingWords({ missing, more }: FleetNode): string {
  if (missing === undefined) return 'not known'
  return `${more ? 'at least ' : ''}${countOf(missing)}`
}

function roleOf({ id, isLeader, replacedBy, state, via }: FleetNode, self: FleetNode): string {
  if (state === 'far') return shortIds(`behind ${via}`)
  if (state === 'away' && replacedBy !== undefined) return `replaced by ${shortIds(replacedBy)}`
  const roles = [id === self.id && 'this node', isLeader && 'leader'].filter(Boolean)
  return roles.join(', ')
}

function Backup({ node }: { node: FleetNode }) {
  const { state, tone } = viewBackup(node)
  const { isScheduled, lastMs } = (node.state === 'linked' && node.backup) || {}
  const hasBackup = isScheduled === true || lastMs !== undefined
  return (
    <td class={`backup ${tone ?? (hasBackup ? '' : 'fine')}`} data-head="backup">
      {unbrokenUnits(state)}
    </td>
  )
}

/** A table cell with a node's disk usage. */
function Disk({ node: { disk, state } }: { node: FleetNode }) {
  const { used } = disk ?? {}
  if (disk?.state === 'failed') {
    return (
      <td class="num bad" data-head="disk">
        {disk.locked ? 'locked' : 'fails'}
      </td>
    )
  }
  const isFull = disk?.state === 'full'
  if (!isFull && (state !== 'linked' || used === undefined)) {
    return (
      <td class="num fine" data-head="disk">
        not known
      </td>
    )
  }
  const share = isFull ? 1 : used!
  const tone = isFull ? 'bad' : share >= NEARLY_FULL ? 'warn' : 'fine'
  return (
    <td class={`num ${tone}`} data-head="disk">
      {isFull ? 'full' : `${Math.round(share * 100)}\u00a0%`}
      <svg class="bar" viewBox="0 0 56 6" aria-hidden="true">
        <rect class="all" width="56" height="6" rx="3" />
        <rect class="used" width={share * 56} height="6" rx="3" />
      </svg>
    </td>
  )
}
