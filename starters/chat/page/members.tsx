import { useEffect, useState } from 'react'
import { useSync } from 'skerry/react'
import { Avatar, Dialog } from './controls.tsx'
import { inviteLink } from './links.ts'
import { ask, auth, report, useSession } from './session.ts'

type Member = typeof auth.$Infer.Member

const RELOAD_MS = 3000

export function Members(props: { group: string; name: string; onClose(): void }) {
  const { group: organizationId, name, onClose } = props
  const { user, client } = useSession()
  const isOwner = useSync(client).roles?.includes(`owner:${organizationId}`)
  const [members, setMembers] = useState<Member[]>([])
  const [link, setLink] = useState('')
  const [problem, setProblem] = useState('')

  async function load() {
    try {
      setMembers((await ask(auth.organization.listMembers({ query: { organizationId } }))).members)
      setProblem('')
    } catch (error) {
      setProblem((error as Error).message)
    }
  }
  // Members are no entries, so no watch reports who joins or leaves.
  useEffect(() => {
    void load()
    const timer = setInterval(load, RELOAD_MS)
    return () => clearInterval(timer)
  }, [])

  /** Makes a click handler that asks first. */
  const confirmed = (question: string, action: () => Promise<unknown>) => () => {
    if (confirm(question)) action().catch(report)
  }

  async function invite() {
    const request = { method: 'POST', body: { organizationId } }
    setLink(
      inviteLink((await ask(auth.$fetch<{ code: string }>('/invite-link/create', request))).code),
    )
  }

  const remove = ({ id, user }: Member) =>
    confirmed(`Remove ${user.name} from the group?`, async () => {
      await ask(auth.organization.removeMember({ organizationId, memberIdOrEmail: id }))
      // A removal ends the group's link, so that it can't bring the member back.
      setLink('')
      await load()
    })

  const promote = ({ id: memberId, user }: Member) =>
    confirmed(`Let ${user.name} invite and remove members, and delete the group?`, async () => {
      await ask(auth.organization.updateMemberRole({ organizationId, memberId, role: 'owner' }))
      await load()
    })

  const leave = confirmed('Leave this group? Your messages stay in it.', () =>
    ask(auth.organization.leave({ organizationId })),
  )
  const deleteGroup = confirmed('Delete this group and its messages, for everybody?', () =>
    ask(auth.organization.delete({ organizationId })),
  )

  return (
    <Dialog title={name} onClose={onClose}>
      <ul className="members">
        {members.map((member) => (
          <li key={member.id} className="row">
            <Avatar id={member.userId} name={member.user.name} />
            <span>
              <b>{member.user.name}</b>
              <small>{member.user.email}</small>
            </span>
            {member.role === 'owner' && <small>Owner</small>}
            {isOwner && member.role !== 'owner' && (
              <button onClick={promote(member)}>Make owner</button>
            )}
            {isOwner && member.userId !== user.id && (
              <button onClick={remove(member)}>Remove</button>
            )}
          </li>
        ))}
      </ul>
      {link && (
        <label>
          Whoever has this link can join, for seven days
          <input value={link} onFocus={({ target }) => target.select()} readOnly autoFocus />
        </label>
      )}
      {isOwner && !link && (
        <button className="primary" onClick={() => invite().catch(report)}>
          Invite by a link
        </button>
      )}
      {problem && <p role="alert">{problem}</p>}
      <div className="row">
        <button className="danger" onClick={leave}>
          Leave group
        </button>
        {isOwner && (
          <button className="danger" onClick={deleteGroup}>
            Delete group
          </button>
        )}
      </div>
    </Dialog>
  )
}
