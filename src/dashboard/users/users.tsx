import { useState } from 'preact/hooks'
import {
  type InvitedUser,
  PAGE_SIZE,
  type User,
  type UserList,
} from '../../features/users/admin-api.ts'
import type { Verdict } from '../../features/status/verdict.ts'
import { visible } from '../json.ts'
import { Keys, Pill, Table } from '../parts.tsx'
import { useLoaded } from '../poll.ts'
import type { Session } from '../session.ts'
import { dayAndTime } from '../time.ts'
import { Problem } from './action.tsx'
import { UserEditor } from './editor.tsx'
import { InvitationDialog } from './invitation.tsx'
import { LaggingShops, Shops } from './shops.tsx'

const HEADS = ['Name', 'Roles', 'Signs in at', 'Status', 'Actions']

interface UsersProps {
  readonly session: Session
  readonly tick: number
  readonly verdict: Verdict
}

export function Users({ session, tick, verdict }: UsersProps) {
  const [{ search, offset }, setQuery] = useState({ search: '', offset: 0 })
  const [editing, setEditing] = useState<{ user?: User }>()
  const [invited, setInvited] = useState<InvitedUser>()
  const [notice, setNotice] = useState({ text: '' })
  const query = new URLSearchParams({ search, offset: String(offset) }).toString()
  const { value: list, error } = useLoaded(
    () => session.json<UserList>(`_skerry/people?${query}`),
    [query, tick, notice],
  )
  if (list === undefined) return error ? <Problem error={error} /> : <p class="quiet">Loading…</p>
  const onDone = (text: string, invitation?: InvitedUser): void => {
    setEditing(undefined)
    setInvited(invitation)
    setNotice({ text })
  }
  return (
    <div class="users">
      <section class="panel">
        <header>
          <h2>
            Users <span class="quiet">{list.total}</span>
          </h2>
          <input
            type="search"
            aria-label="Search users"
            placeholder="Search by name, role or place"
            value={search}
            onInput={({ currentTarget }) => setQuery({ search: currentTarget.value, offset: 0 })}
          />
          <button type="button" class="primary" onClick={() => setEditing({})}>
            Add user
          </button>
        </header>
        <Problem error={error} />
        <div role="status">
          {notice.text && <p class="banner user-notice">{visible(notice.text)}</p>}
        </div>
        <LaggingShops shops={list.shops} />
        {list.total === 0 ? (
          <p class="quiet">{search ? 'No user matches.' : 'There are no users yet.'}</p>
        ) : (
          <Table label="Users" heads={HEADS}>
            {list.people.map((user) => (
              <UserRow key={user.id} user={user} onOpen={() => setEditing({ user })} />
            ))}
          </Table>
        )}
        <Pager
          offset={offset}
          total={list.total}
          onMove={(to) => setQuery({ search, offset: to })}
        />
      </section>
      <Shops shops={list.shops} verdict={verdict} />
      {editing && (
        <UserEditor
          {...{ session, list, onDone }}
          user={editing.user}
          onClose={() => setEditing(undefined)}
        />
      )}
      {invited && <InvitationDialog invited={invited} onClose={() => setInvited(undefined)} />}
    </div>
  )
}

function UserRow({ user, onOpen }: { user: User; onOpen: () => void }) {
  const { id, name, roles, at, unknownPlaces, invitedUntil } = user
  return (
    <tr>
      <th scope="row">
        <strong>{visible(name)}</strong>
        {id !== name && <div class="quiet hint">id {visible(id)}</div>}
      </th>
      <td class="user-roles">{visible(roles.join(', '))}</td>
      <td>
        {at.length === 0 ? 'this node' : at.includes('**') ? 'every place' : <Keys keys={at} />}
        {unknownPlaces.length > 0 && (
          <div class="hint user-warning">No node is at {unknownPlaces.join(', ')}</div>
        )}
      </td>
      <td>
        <UserStatus user={user} />
        {invitedUntil && (
          <div class="quiet hint">link valid until {dayAndTime(Date.parse(invitedUntil))}</div>
        )}
      </td>
      <td>
        <button type="button" aria-label={`Manage ${name}`} onClick={onOpen}>
          Manage
        </button>
      </td>
    </tr>
  )
}

function UserStatus({ user: { locked, credential, invitedUntil } }: { user: User }) {
  if (locked) return <Pill tone="bad">locked</Pill>
  if (credential !== 'none') return <Pill tone="good">{credential} set</Pill>
  return invitedUntil ? <Pill>invited</Pill> : <Pill tone="warn">needs an invitation</Pill>
}

function Pager({
  offset,
  total,
  onMove,
}: {
  offset: number
  total: number
  onMove: (offset: number) => void
}) {
  if (offset === 0 && total <= PAGE_SIZE) return null
  const next = offset + PAGE_SIZE
  return (
    <div class="actions">
      <button type="button" disabled={offset === 0} onClick={() => onMove(offset - PAGE_SIZE)}>
        Previous
      </button>
      <span class="quiet">Page {next / PAGE_SIZE}</span>
      <button type="button" disabled={next >= total} onClick={() => onMove(next)}>
        Next
      </button>
    </div>
  )
}
