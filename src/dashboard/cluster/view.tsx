import { countOf, counted, listed } from '../../features/status/format.ts'
import { Failure } from '../parts.tsx'
import { RequestError } from '../session.ts'
import type { ViewProps } from '../status.ts'
import { Jobs } from './jobs.tsx'
import { Members, workforceOf } from './members.tsx'
import { Owner } from './owner.tsx'
import type { Member } from './status.ts'

export function Work({ session, status }: ViewProps) {
  const { name, state, leader, recovering, members = [], lastError, jobs } = status.cluster!
  return (
    <>
      <section class="panel" aria-labelledby="work-title">
        <h2 class="verdict" id="work-title">
          {headlineOf(members)}
        </h2>
        <p class="quiet">
          Cluster {name}, {leader ? `led by ${leader}` : 'led by nobody now'}.
          {state === 'joining' && ' This node can’t reach the registry, and goes on trying.'}
          {state === 'left' && ' This node is no member now.'}
          {recovering === true &&
            ' Its registry is new or has restarted, so new jobs wait until earlier leases have run out.'}
        </p>
        {lastError !== undefined && <Failure error={new RequestError('CLUSTER', 0, lastError)} />}
        <Members session={session} members={members} />
      </section>
      {jobs && <Jobs jobs={jobs} />}
      {members.length > 0 && <Owner session={session} />}
    </>
  )
}

function headlineOf(members: readonly Member[]): string {
  if (members.length === 0) return 'Nobody does any work'
  const workforce = workforceOf(members)
  const idle = members.filter((member) => !workforce.includes(member))
  const busy = members.length - idle.length
  if (idle.length === 0) return `${counted(busy, 'member does', 'members share')} the work`
  const names = listed(idle.map(({ id }) => id))
  return `${countOf(busy)} of ${counted(members.length, 'member')} ${busy === 1 ? 'does' : 'do'} the work, without ${names}`
}
