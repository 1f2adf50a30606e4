import { useState } from 'preact/hooks'
import type { Incident, JournalPage } from '../../features/dashboard/journal.ts'
import type { FleetNode } from '../../features/status/overview.ts'
import { clockWords } from '../../features/status/verdict.ts'
import { counted, countOf } from '../../features/status/format.ts'
import { useFleet } from '../fleet-view.ts'
import { Axis, Bar, Curve, type Point } from './charts.tsx'
import type { LogLine } from './log-lines.ts'
import { shortIds } from '../ids.ts'

/** Number of rows shown until the user asks for all. */
const MAX_ROWS = 8

/** A sampled metric. `floor` is the minimum scale of its curve, so that small values look small. */
interface Measure {
  readonly title: string
  readonly index: 1 | 2 | 3 | 4
  readonly floor: number
  readonly words: (values: number[]) => string
}

const MEASURES: readonly Measure[] = [
  { title: 'Writes', index: 1, floor: 10, words: (all) => countOf(all.reduce((a, b) => a + b)) },
  { title: 'Most missing', index: 2, floor: 10, words: (all) => countOf(peakOf(all)) },
  { title: 'Disk', index: 3, floor: 100, words: (all) => `${peakOf(all)} %` },
  { title: 'Clock', index: 4, floor: 60, words: (all) => clockWords(peakOf(all) * 1000) },
]

function peakOf(values: readonly number[]): number {
  return values.reduce((peak, value) => (Math.abs(value) > Math.abs(peak) ? value : peak), 0)
}

/** Shows a row for each node, with its uptime and the curves of its metrics. */
export function Timeline({
  journal,
  logLines,
}: {
  journal: JournalPage
  logLines: readonly LogLine[]
}) {
  const { nodes } = useFleet()
  const [showsAll, setShowsAll] = useState(false)
  const since = new Map(journal.nodes)
  const troubled = new Set([nodes[0]!.id, ...journal.incidents.map(({ node }) => node)])
  const rows = nodes.filter(({ id }) => since.has(id))
  if (rows.length > MAX_ROWS)
    rows.sort((a, b) => Number(troubled.has(b.id)) - Number(troubled.has(a.id)))
  return (
    <>
      <div class="timeline">
        <div class="heads" aria-hidden="true">
          <span />
          <Axis period={journal} />
          {MEASURES.map(({ title }) => (
            <span key={title} class="figure">
              {title}
            </span>
          ))}
        </div>
        {rows.slice(0, showsAll ? undefined : MAX_ROWS).map((node) => (
          <div key={node.id} data-node={node.id}>
            <b title={node.id}>{shortIds(node.id)}</b>
            <Bar
              period={journal}
              sinceMs={since.get(node.id)!}
              incidents={journal.incidents.filter((one) => one.node === node.id)}
              blind={upstreamOutagesOf(node, nodes, journal.incidents)}
              conflicts={
                node === nodes[0] ? logLines.filter(({ kind }) => kind === 'conflicts') : []
              }
            />
            {MEASURES.map((measure) => (
              <Figure key={measure.title} id={node.id} {...{ journal, measure }} />
            ))}
          </div>
        ))}
      </div>
      {!showsAll && rows.length > MAX_ROWS && (
        <button type="button" class="plain more-items" onClick={() => setShowsAll(true)}>
          {counted(rows.length - MAX_ROWS, 'more node')}
        </button>
      )}
    </>
  )
}

/**
 * Finds the periods in which nothing is known about `node`. These are the outages of this node, and of any node that
 * relays reports from `node`.
 */
function upstreamOutagesOf(
  node: FleetNode,
  nodes: readonly FleetNode[],
  incidents: readonly Incident[],
): Incident[] {
  const way = new Set<string>()
  for (
    let { via } = node;
    via !== undefined && !way.has(via);
    via = nodes.find(({ id }) => id === via)?.via
  ) {
    way.add(via)
  }
  return incidents.filter((one) => way.has(one.node) && /away|stopped|crashed/.test(one.kind))
}

function Figure({ journal, id, measure }: { journal: JournalPage; id: string; measure: Measure }) {
  const { title, index, floor, words } = measure
  const points = journal.samples.flatMap(({ fromMs, nodes }): Point[] => {
    const value = nodes.find(([node]) => node === id)?.[index] ?? null
    return value === null ? [] : [[fromMs, value]]
  })
  const values = points.map(([, value]) => value)
  return (
    <span class="figure">
      <span class="unseen">{title} </span>
      <Curve period={journal} points={points} top={Math.max(floor, Math.abs(peakOf(values)))} />
      {values.length === 0 ? 'not known' : words(values)}
    </span>
  )
}
