import { useMemo, useRef, useState } from 'preact/hooks'
import type { JournalPage } from '../../features/dashboard/journal.ts'
import type { Item } from '../../features/status/verdict.ts'
import { tallyOf, type Verdict } from '../../features/status/verdict.ts'
import { logLinesOf } from '../past/log-lines.ts'
import { useJournal } from '../past/journal.ts'
import { Log } from '../past/log.tsx'
import { Past } from '../past/past.tsx'
import type { Route } from '../route.ts'
import type { Session } from '../session.ts'
import type { Status } from '../status.ts'
import { FailedTasks } from '../tasks/failed.tsx'
import { Items } from './items.tsx'
import { FleetMap } from './map.tsx'
import { Icon } from './marks.tsx'
import { Nodes } from './nodes.tsx'
import { shortIds } from '../ids.ts'

/** The list of recent incidents is shown beside the current problems only if there are at most this many problems. */
const MAX_ITEMS_BESIDE = 3

const LATELY_LINES = 6

export interface FleetProps {
  readonly place: Route
  readonly session: Session
  readonly status: Status
  readonly verdict: Verdict
}

export function Fleet({ session, status, place, verdict }: FleetProps) {
  const { items, overview } = verdict
  const lastDay = useJournal(session, '')
  const isListedAbove = items.length <= MAX_ITEMS_BESIDE
  const ofNode = useMemo(() => firstOf(items), [items])
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set())
  const table = useRef<HTMLElement>(null)
  const toggle = (id: string): void => {
    const next = new Set(opened)
    if (!next.delete(id)) next.add(id)
    setOpened(next)
  }
  /** Opens the details of a node, and focuses its row. */
  const show = (id: string): void => {
    setOpened(new Set([...opened, id]))
    // The row may not exist before the next rendering.
    requestAnimationFrame(() => {
      const name = [...(table.current?.querySelectorAll<HTMLElement>('.name') ?? [])]
      name.find((one) => one.dataset['node'] === id)?.focus()
    })
  }
  return (
    <>
      <div class="head">
        <section class="panel look" aria-labelledby="verdict">
          <div role="status">
            <h2 class="verdict" id="verdict">
              {verdict.isWell && <Icon mark="well" />}
              {shortIds(verdict.headline)}
            </h2>
            <p class="quiet">{tallyOf(verdict.overview.nodes, 'in sync')}</p>
          </div>
          <FailedTasks status={status} />
          <Items items={items} session={session} show={show} />
          {isListedAbove && lastDay.value && <Lately journal={lastDay.value} />}
        </section>
        <FleetMap overview={overview} items={ofNode} open={show} />
      </div>
      <Past {...{ session, place, lastDay, isListedAbove }} />
      <section class="panel nodes" aria-labelledby="nodes-title" ref={table}>
        <Nodes {...{ session, verdict, ofNode, opened, toggle }} />
      </section>
    </>
  )
}

function Lately({ journal }: { journal: JournalPage }) {
  const logLines = logLinesOf(journal)
  if (logLines.length === 0) return null
  return (
    <>
      <h3>Lately</h3>
      <Log logLines={logLines} lines={LATELY_LINES} />
    </>
  )
}

function firstOf(items: readonly Item[]): ReadonlyMap<string, Item> {
  const first = new Map<string, Item>()
  for (const item of items) {
    if (item.node !== undefined && !first.has(item.node)) first.set(item.node, item)
  }
  return first
}
