import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { FleetNode } from '../../features/status/overview.ts'
import type { Verdict } from '../../features/status/verdict.ts'
import { listed, spanOf } from '../../features/status/format.ts'
import { Ask } from '../ask.tsx'
import { viewBackup } from '../backup.tsx'
import { clockOf, pageOf, useFleet } from '../fleet-view.ts'
import { hashOf } from '../route.ts'
import { usePermissions } from '../permissions.ts'
import type { Session } from '../session.ts'
import { momentMs, dayAndTime } from '../time.ts'
import { unbrokenUnits } from './items.tsx'
import { shortIds } from '../ids.ts'

export interface DetailsProps {
  readonly node: FleetNode
  readonly verdict: Verdict
  readonly session: Session
}

/** Shows advice and further facts about a node. On a phone, adds the table columns that don't fit. */
export function Details({ node, verdict: { items, overview }, session }: DetailsProps) {
  const { id, state, sinceMs, startedMs, via, version, disk } = node
  const isSelf = id === overview.nodes[0]!.id
  const used =
    state !== 'linked' || disk?.used === undefined
      ? 'not known'
      : `${Math.round(disk.used * 100)} %`
  const mine = items.filter((item) => item.node === id)
  const { people } = useFleet()
  const list = isSelf ? people?.list : people?.followers.find((one) => one.node === id)
  const facts: readonly (readonly [string, ComponentChildren, string?])[] = [
    ['Last heard', state !== 'away' || sinceMs === undefined ? undefined : dayAndTime(sinceMs)],
    ['Id', shortIds(id) === id ? undefined : id],
    ['Linked with', via && shortIds(via)],
    ['Files to fetch', node.filesToFetch?.toString()],
    ['Only there', listed(node.onlyHere?.map(({ what }) => what) ?? []) || undefined],
    ['Running for', running(node, overview.nowMs)],
    [
      'Started',
      startedMs === undefined || state !== 'linked' ? undefined : momentMs(startedMs).slice(0, -4),
    ],
    ['Clock', clockOf(node), 'phone'],
    ['Version', version ?? 'not known', 'phone'],
    ['App', node.app],
    ['Users as of', list && (list.asOfMs === undefined ? 'never' : dayAndTime(list.asOfMs))],
    ['Backup', viewBackup(node).sentence],
    ['Disk used', used, 'phone'],
  ]
  return (
    <tr class="more">
      <td colSpan={9}>
        {mine.map(({ kind, says, advice }) => (
          <p key={`${kind} ${says}`}>{unbrokenUnits(advice)}</p>
        ))}
        <dl>
          {facts.map(([name, value, only]) =>
            value === undefined ? null : (
              <div key={name} class={only}>
                <dt>{name}</dt>
                <dd>{value}</dd>
              </div>
            ),
          )}
        </dl>
        <div class="actions">
          {!isSelf && <Links node={node} />}
          {state !== 'linked' && !node.isStranger && <Forget id={id} session={session} />}
        </div>
      </td>
    </tr>
  )
}

function Links({ node }: { node: FleetNode }) {
  const mayRead = usePermissions().mayAny('read')
  const isPeer = useFleet().peers.includes(node)
  const page = pageOf(node, { tab: 'fleet' })
  return (
    <>
      {isPeer && mayRead && (
        <a class="button" href={hashOf({ tab: 'data', show: 'differences', node: node.id })}>
          What differs
        </a>
      )}
      {page && (
        <a class="button" href={page}>
          Open its dashboard
        </a>
      )}
    </>
  )
}

function running({ state, startedMs }: FleetNode, nowMs: number): string {
  if (state !== 'linked' || startedMs === undefined) return 'not known'
  return spanOf(nowMs - startedMs)
}

function Forget({ id, session }: { id: string; session: Session }) {
  const [isDone, setDone] = useState(false)
  const forget = async (): Promise<void> => {
    const body = JSON.stringify({ node: id })
    await session.request('_skerry/forget', { method: 'POST', body })
    setDone(true)
  }
  if (isDone) return <p role="status">{id} is forgotten, and leaves the list in a moment.</p>
  return (
    <Ask
      title="It won’t come back: forget it…"
      question="Deletes wait for it no longer. If it returns, what others deleted is withheld."
      yes={`Forget ${id}`}
      no="Keep it"
      act={forget}
    />
  )
}
