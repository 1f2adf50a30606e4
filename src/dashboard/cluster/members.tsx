import { useState } from 'preact/hooks'
import { counted } from '../../features/status/format.ts'
import { Ask } from '../ask.tsx'
import { Icon, type Mark } from '../fleet/marks.tsx'
import { Failure, Table } from '../parts.tsx'
import { useLoaded } from '../poll.ts'
import { usePermissions } from '../permissions.ts'
import { type RequestError, requestErrorOf, type Session } from '../session.ts'
import type { Member } from './status.ts'

const MAX_KEYS = 200

/** Selects the members that can be assigned work. If any live member runs a worker, only such members qualify. */
export function workforceOf(members: readonly Member[]): Member[] {
  const living = members.filter(({ status, weight }) => status !== 'dead' && weight > 0)
  const working = living.filter(({ hasWorker }) => hasWorker)
  return (working.length > 0 ? working : living).filter(({ ready, draining }) => ready && !draining)
}

export interface MembersProps {
  readonly session: Session
  readonly members: readonly Member[]
}

export function Members({ session, members }: MembersProps) {
  const [opened, setOpened] = useState<string>()
  const slots = members.reduce((sum, member) => sum + member.slots, 0)
  const workforce = workforceOf(members)
  const weights = workforce.reduce((sum, { weight }) => sum + weight, 0)
  const heads = ['Member', 'State', 'Share', 'Fair share', 'Place', 'Change']
  return (
    <>
      <Table label="Members" heads={heads}>
        {members.map((member) => (
          <Row
            key={member.id}
            {...{ session, member }}
            share={slots === 0 ? 0 : member.slots / slots}
            fair={workforce.includes(member) ? member.weight / weights : 0}
            isOpen={opened === member.id}
            toggle={() => setOpened(opened === member.id ? undefined : member.id)}
          />
        ))}
      </Table>
      {opened !== undefined && <Keys session={session} id={opened} />}
    </>
  )
}

interface RowProps {
  readonly session: Session
  readonly member: Member
  readonly share: number
  /** The fraction of all work that the member should have according to its weight. */
  readonly fair: number
  readonly isOpen: boolean
  readonly toggle: () => void
}

function Row({ session, member, share, fair, isOpen, toggle }: RowProps) {
  const { id, address, port, zone, region } = member
  const [mark, state] = stateOf(member, fair)
  const place = [zone, region].filter((part) => part !== '').join(', ')
  return (
    <tr>
      <th scope="row">
        <button type="button" class="plain name" aria-expanded={isOpen} onClick={toggle}>
          <Icon mark={mark} />
          <b>{id}</b>
        </button>
      </th>
      <td>{member.draining ? <HandingOver session={session} member={member} /> : state}</td>
      <td class="share">
        {percent(share)}
        <svg class="bar" viewBox="0 0 56 6" aria-hidden="true">
          <rect class="all" width="56" height="6" rx="3" />
          <rect class="used" width={Math.round(56 * share)} height="6" rx="3" />
        </svg>
      </td>
      <td class="quiet">{percent(fair)}</td>
      <td>{place === '' ? `${address}:${port}` : place}</td>
      <td>
        <Actions session={session} member={member} />
      </td>
    </tr>
  )
}

/** Shows how many jobs a draining member has yet to hand over. */
function HandingOver({ session, member }: { session: Session; member: Member }) {
  const { value } = useLoaded(() => keysOf(session, member.id), [session, member])
  if (value === undefined || value.length === 0) return <>drained</>
  return <>hands over {counted(value.length, 'job key')}</>
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`
}

function stateOf(
  { status, ready, draining, weight }: Member,
  fair: number,
): readonly [Mark, string] {
  if (status === 'dead') return ['away', 'does not answer']
  if (draining) return ['far', 'drained']
  if (!ready) return ['behind', 'not ready']
  if (fair === 0) return ['far', weight === 0 ? 'has weight 0' : 'has no worker']
  return status === 'suspect' ? ['behind', 'answers late'] : ['ok', 'works']
}

function Actions({ session, member }: { session: Session; member: Member }) {
  const { id, status, draining } = member
  const [error, setError] = useState<RequestError>()
  if (!usePermissions().may('admin')) return null
  const post = async (verb: string, body: object): Promise<void> => {
    const init = { method: 'POST', body: JSON.stringify(body) }
    await session.request(`_skerry/cluster/${verb}`, init)
  }
  const join = async (): Promise<void> => {
    setError(undefined)
    const { address, port, path, zone, region, weight, meta } = member
    try {
      await post('join', { id, address, port, path, zone, region, weight, meta })
    } catch (thrown) {
      setError(requestErrorOf(thrown))
    }
  }
  if (status === 'dead') {
    return (
      <Ask
        title="Remove…"
        question={`${id} joins again by itself at its next start. Events that only it has are no longer read.`}
        yes="Remove"
        no="Keep it"
        act={() => post('leave', { id })}
      />
    )
  }
  if (!draining) {
    return (
      <Ask
        title="Drain…"
        question={`${id} hands its work to the others. Events that it has stay there.`}
        yes="Drain"
        no="Keep it"
        act={() => post('drain', { id })}
      />
    )
  }
  return (
    <>
      <button type="button" onClick={() => void join()}>
        Join again
      </button>
      {error && <Failure error={error} />}
    </>
  )
}

function Keys({ session, id }: { session: Session; id: string }) {
  const { value, error } = useLoaded(() => keysOf(session, id), [session, id])
  const keys = value ?? []
  return (
    <div role="status">
      {error && <Failure error={error} />}
      {value && (
        <p>
          <strong>{id}</strong> has {counted(keys.length, 'job key')} to work on.
        </p>
      )}
      <p class="keys">
        {keys.slice(0, MAX_KEYS).map((key) => (
          <code key={key}>{key}</code>
        ))}
        {keys.length > MAX_KEYS && <span>and {counted(keys.length - MAX_KEYS, 'other')}</span>}
      </p>
    </div>
  )
}

async function keysOf(session: Session, id: string): Promise<readonly string[]> {
  const path = `_skerry/cluster/keys?id=${encodeURIComponent(id)}`
  return (await session.json<{ keys: readonly string[] }>(path)).keys
}
