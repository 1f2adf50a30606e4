import { counted, listed } from '../../features/status/format.ts'
import { hashOf } from '../route.ts'
import { usePermissions } from '../permissions.ts'
import { dayAndTime } from '../time.ts'
import { useFleet } from '../fleet-view.ts'
import { shortIds } from '../ids.ts'

/** A banner that warns when this node is disconnected, so its data may differ from that of the others. */
export function CutOff() {
  const { cutOffFrom, peers } = useFleet()
  const mayRead = usePermissions().mayAny('read')
  // The peer that was lost last dates the outage, and its lag counts the changes that exist only here.
  const [last] = [...cutOffFrom].sort((a, b) => (b.sinceMs ?? 0) - (a.sinceMs ?? 0))
  if (last === undefined) return null
  const { id, sinceMs, missing = 0, more } = last
  return (
    <div class="banner warn" role="status">
      <strong>
        Disconnected from {listed(cutOffFrom.map((node) => shortIds(node.id)))}
        {sinceMs !== undefined && ` since ${dayAndTime(sinceMs)}`}
      </strong>
      {missing > 0 &&
        `; ${more ? 'at least ' : ''}${counted(missing, 'change waits', 'changes wait')} here`}
      .{' '}
      {missing > 0 && mayRead && peers.includes(last) && (
        <a href={hashOf({ tab: 'data', show: 'differences', node: id })}>See which</a>
      )}
    </div>
  )
}
