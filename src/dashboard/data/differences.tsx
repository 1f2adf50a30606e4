import type { FleetNode } from '../../features/status/overview.ts'
import { counted, listed } from '../../features/status/format.ts'
import { termsOf } from '../../features/dashboard/search-terms.ts'
import { awayWords, pageOf, useFleet } from '../fleet-view.ts'
import { Failure, Pill } from '../parts.tsx'
import { go, type Route } from '../route.ts'
import { Changes, type Side, signatureOf } from './changes.tsx'
import { Pager, PathLink, Search } from './controls.tsx'
import { type ListProps, useListing } from './listing.ts'
import { Preview } from './preview.tsx'
import { shortIds } from '../ids.ts'

interface Difference {
  readonly path: string
  readonly here: Side
  /** The version that the peer had when it disconnected. Absent if this node's history no longer has it. */
  readonly there?: Side
}

/** The answer of `GET /?api=differences`. */
interface DifferencesPage {
  readonly differences: readonly Difference[]
  readonly total: number
  /** True if `total` is only a lower bound. */
  readonly more: boolean
  readonly keys: readonly string[]
}

/** Lists the changes of this node that a peer lacks. */
export function Differences({ session, place, change }: ListProps) {
  const { peers } = useFleet()
  const peer = peers.find(({ id }) => id === place.node)
  const { value, error, isCurrent } = useListing<DifferencesPage>('differences', {
    ...{ session, place },
    change: JSON.stringify([change, peer?.state, peer?.missing]),
  })
  const page = isCurrent ? value : undefined
  return (
    <section class="panel finder" aria-label="Differences">
      <h2>
        What differs on{' '}
        <select
          aria-label="Node"
          value={place.node}
          onChange={({ currentTarget }) => go({ ...place, node: currentTarget.value, page: 1 })}
        >
          {peers.map(({ id }) => (
            <option key={id} value={id}>
              {shortIds(id)}
            </option>
          ))}
        </select>
      </h2>
      {peer && peer.state !== 'linked' && <PeerSideLink peer={peer} filter={place.filter} />}
      <Search place={place} label="Search differences" hint="A path, prices/* or words" />
      <p class="quiet summary">{page ? summaryOf(page, place) : '…'}</p>
      {error && <Failure error={error} />}
      <ul class="rows">
        {page?.differences.map((difference) => (
          <Row key={difference.path} {...{ difference, place }} />
        ))}
      </ul>
      <Pager total={page?.total ?? 0} place={place} />
    </section>
  )
}

function summaryOf({ total, more, keys }: DifferencesPage, { node, filter }: Route): string {
  if (keys.length === 0) return `This node keeps no changes for ${node}.`
  const changes = counted(total, filter === '' ? 'change' : 'such change')
  const shared = keys.includes('**') ? '' : ` It gets only ${listed(keys)}.`
  return `${node} is missing ${more ? 'at least ' : ''}${changes} of this node.${shared}`
}

/** Links to a disconnected peer's own dashboard, since only that peer knows its changes since the disconnect. */
function PeerSideLink({ peer, filter }: { peer: FleetNode; filter: string }) {
  const { id } = peer
  const href = pageOf(peer, {
    tab: 'data',
    show: 'differences',
    node: useFleet().nodes[0]!.id,
    filter,
  })
  return (
    <p class="notice">
      <strong>{shortIds(id)}</strong> {awayWords(peer)}. Changes made there since are not known
      here. {href && <a href={href}>See them on {shortIds(id)}</a>}
    </p>
  )
}

function Row({
  difference: { path, here, there },
  place,
}: {
  difference: Difference
  place: Route
}) {
  const { words } = termsOf(place.filter)
  return (
    <li>
      <div class="what">
        <PathLink {...{ path, place, words }} />
        {here.text === null && <Pill>deleted here</Pill>}
        {here.text && there?.text ? (
          <Changes before={there.text} after={here.text} />
        ) : (
          <Preview value={{ text: here.text ?? there?.text ?? '' }} words={words} />
        )}
      </div>
      <span class="who">{signatureOf(here)}</span>
    </li>
  )
}
