import { useState } from 'react'
import { useSync } from 'skerry/react'
import { Avatar, Dialog, Form, NameInput } from './controls.tsx'
import { account, ask, auth, report, useSession } from './session.ts'
import { Password } from './sign-in.tsx'
import { useGroup } from './use-group.ts'

export function Groups({ groups, open }: { groups?: string[]; open?: string }) {
  const { user, client } = useSession()
  const { online, pending } = useSync(client)
  const [dialog, setDialog] = useState<'group' | 'account'>()
  const close = () => setDialog(undefined)
  return (
    <aside>
      <header>
        <img src="icon.svg" alt="" />
        <h1>Chat</h1>
        <button onClick={() => setDialog('group')}>+ New group</button>
      </header>
      <nav aria-label="Groups">
        {groups?.map((group) => (
          <GroupLink key={group} group={group} isOpen={group === open} />
        ))}
        {groups?.length === 0 && (
          <p className="empty">Start a group, and invite others by a link.</p>
        )}
      </nav>
      <footer>
        <button className="row" aria-label="Account" onClick={() => setDialog('account')}>
          <Avatar id={user.id} name={user.name} /> <b>{user.name}</b>
        </button>
        <span role="status" className={online ? 'online' : 'offline'}>
          {online ? 'Online' : 'Offline'}
          {pending > 0 && `, ${pending} to send`}
        </span>
      </footer>
      {dialog === 'group' && <NewGroup onClose={close} />}
      {dialog === 'account' && <Account onClose={close} />}
    </aside>
  )
}

/** Each link watches its group while the app runs, so the newest messages of all groups are there offline. */
function GroupLink({ group, isOpen }: { group: string; isOpen: boolean }) {
  const { name, nameOf, latest, unread } = useGroup(group)
  const last = latest.value?.at(0)?.data
  return (
    <a href={`#${group}`} aria-current={isOpen}>
      <Avatar id={group} name={name} />
      <span>
        <b>{name}</b>
        <small>{last ? `${nameOf(last.by)}: ${last.text}` : 'No messages yet'}</small>
      </span>
      {unread.length > 0 && !isOpen && (
        <mark title="Unread">{unread.length > 99 ? '99+' : unread.length}</mark>
      )}
    </a>
  )
}

function NewGroup({ onClose }: { onClose(): void }) {
  async function submit({ name }: Record<string, string>) {
    const { id } = await ask(auth.organization.create({ name, slug: crypto.randomUUID() }))
    location.hash = id
    onClose()
  }
  return (
    <Dialog title="New group" onClose={onClose}>
      <Form button="Create" submit={submit}>
        <NameInput label="Name of the group" autoComplete="off" />
      </Form>
    </Dialog>
  )
}

function Account({ onClose }: { onClose(): void }) {
  const { user } = useSession()
  const [isDeleting, setDeleting] = useState(false)
  const discards = () => confirm('Messages that exist only on this device will be lost. Sign out?')
  return (
    <Dialog title={isDeleting ? 'Delete your account' : user.name} onClose={onClose}>
      {isDeleting ? (
        <Form danger button="Delete" submit={({ password }) => ask(auth.deleteUser({ password }))}>
          <p>This deletes your account and all your messages, for everybody. It can't be undone.</p>
          <Password />
        </Form>
      ) : (
        <>
          <p>{user.email}</p>
          <div className="row">
            <button className="primary" onClick={() => account.signOut(discards).catch(report)}>
              Sign out
            </button>
            <button className="danger" onClick={() => setDeleting(true)}>
              Delete account
            </button>
          </div>
        </>
      )}
    </Dialog>
  )
}
