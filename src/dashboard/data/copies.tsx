import { type FleetNode, isBehind } from '../../features/status/overview.ts'
import { counted, listed } from '../../features/status/format.ts'
import { awayWords, pageOf, useFleet } from '../fleet-view.ts'
import { useLoaded } from '../poll.ts'
import type { Session } from '../session.ts'
import { Changes, type Side } from './changes.tsx'
import type { VersionedEntry } from './watched.ts'
import { shortIds } from '../ids.ts'

/** The most peers to list as possibly having a different value of an entry. Further peers are only counted. */
const MAX_LINES = 4

/** A row of `GET /?api=copies`. */
interface Copy {
  readonly node: string
  readonly state: 'has' | 'lacks' | 'unshared'
  readonly there?: Side
}

export interface CopiesProps {
  readonly session: Session
  readonly path: string
  readonly entry: VersionedEntry | null
}

/** Lists the peers on which an entry may have a different value, with the reason. */
export function Copies({ session, path, entry }: CopiesProps) {
  const { peers } = useFleet()
  const late = peers.filter((peer) => peer.state !== 'linked' || isBehind(peer))
  const { value } = useLoaded(
    () => session.json<{ copies: Copy[] }>(`?api=copies&path=${encodeURIComponent(path)}`),
    [session, path, entry?.version, late.map(({ id, state }) => id + state).join()],
  )
  const copies = value?.copies ?? []
  const unshared = copies.filter(({ state }) => state === 'unshared').map(({ node }) => node)
  const lines = copies.flatMap((copy) => {
    const peer = late.find(({ id }) => id === copy.node)
    const mayDiffer = copy.state === 'lacks' || (copy.state === 'has' && peer?.state !== 'linked')
    return peer && mayDiffer ? [{ peer, copy }] : []
  })
  return (
    <div class="copies">
      {lines.slice(0, MAX_LINES).map((line) => (
        <Line key={line.peer.id} {...line} path={path} data={entry?.data} />
      ))}
      {lines.length > MAX_LINES && (
        <p class="quiet">It may differ on {counted(lines.length - MAX_LINES, 'more node')}.</p>
      )}
      {unshared.length > 0 && (
        <p class="quiet">This node does not send it to {listed(unshared)}.</p>
      )}
    </div>
  )
}

interface LineProps {
  readonly peer: FleetNode
  readonly copy: Copy
  readonly path: string
  readonly data: string | undefined
}

function Line({ peer, copy: { state, there }, path, data }: LineProps) {
  const { id } = peer
  const href = pageOf(peer, { tab: 'data', open: path })
  return (
    <p class={state === 'lacks' ? 'notice' : 'quiet'}>
      <strong>{shortIds(id)}</strong> {peer.state === 'linked' ? 'is catching up' : awayWords(peer)}{' '}
      {state === 'lacks' ? 'and lacks this change.' : 'and may have changed this.'}{' '}
      {href && <a href={href}>Open it on {shortIds(id)}</a>}
      {there?.text && data !== undefined && <Changes before={there.text} after={data} />}
    </p>
  )
}
