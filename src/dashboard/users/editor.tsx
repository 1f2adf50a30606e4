import { useState } from 'preact/hooks'
import type { InvitedUser, User, UserList } from '../../features/users/admin-api.ts'
import { Ask } from '../ask.tsx'
import { visible } from '../json.ts'
import type { Session } from '../session.ts'
import { Problem, send, useAction } from './action.tsx'
import { Dialog } from './dialog.tsx'
import { fieldsIn, UserFields } from './fields.tsx'

interface EditorProps {
  readonly session: Session
  readonly list: UserList
  /** The user as they were when the dialog opened; undefined for a new one. */
  readonly user: User | undefined
  readonly onDone: (notice: string, invited?: InvitedUser) => void
  readonly onClose: () => void
}

const pathOf = ({ id }: User) => `_skerry/people/${encodeURIComponent(id)}`
const ifUnchanged = ({ version }: User) => ({ headers: { 'if-match': `"${version}"` } })

export function UserEditor({ session, list, user, onDone, onClose }: EditorProps) {
  const { isBusy, error, run } = useAction()
  const save = async (form: FormData): Promise<void> => {
    const fields = fieldsIn(form)
    if (user === undefined)
      return onDone(`Added ${fields.name}.`, await send(session, '_skerry/people', fields))
    await send(session, pathOf(user), fields, { method: 'PATCH', ...ifUnchanged(user) })
    onDone(`Saved ${fields.name}.`)
  }
  return (
    <Dialog title={user ? `Manage ${visible(user.name)}` : 'Add a user'} onClose={onClose}>
      <form
        onSubmit={(event) => {
          event.preventDefault()
          run(() => save(new FormData(event.currentTarget)))
        }}
      >
        <UserFields user={user} list={list} />
        <Problem error={error} />
        <div class="actions">
          <button type="submit" class="primary" aria-disabled={isBusy}>
            {user ? 'Save' : 'Add and invite'}
          </button>
          <button type="button" onClick={onClose}>
            Cancel
          </button>
        </div>
      </form>
      {user && <AccountActions {...{ session, user, onDone }} />}
    </Dialog>
  )
}

function AccountActions({
  session,
  user,
  onDone,
}: Pick<EditorProps, 'session' | 'onDone'> & { user: User }) {
  const { isBusy, error, run } = useAction()
  const [revokePassword, setRevoke] = useState(false)
  const [path, condition] = [pathOf(user), ifUnchanged(user)]
  const invite = async () =>
    onDone(
      `Invited ${user.name}.`,
      await send(session, `${path}/invite`, { revokePassword }, condition),
    )
  const unlock = async (): Promise<void> => {
    await send(session, `${path}/unlock`, {})
    onDone(`Unlocked ${user.name}.`)
  }
  const remove = async (): Promise<void> => {
    await session.request(path, { method: 'DELETE', ...condition })
    onDone(`Removed ${user.name}.`)
  }
  return (
    <div class="user-actions">
      <div>
        <div>
          Forgotten password or lost link
          {user.credential !== 'none' && (
            <label class="user-choice quiet hint">
              <input
                type="checkbox"
                checked={revokePassword}
                onChange={() => setRevoke(!revokePassword)}
              />
              Revoke the current password now
            </label>
          )}
        </div>
        <button type="button" aria-disabled={isBusy} onClick={() => run(invite)}>
          Invite
        </button>
      </div>
      <div>
        <div>Too many wrong passwords</div>
        <button type="button" aria-disabled={isBusy} onClick={() => run(unlock)}>
          Unlock
        </button>
      </div>
      <div>
        <div>No longer works here</div>
        <Ask
          title="Remove…"
          question="This can’t be undone here."
          yes="Remove"
          no="Keep"
          act={remove}
        />
      </div>
      {user.hasToken && (
        <p class="hint user-warning">
          They also have a token, which a removal leaves valid. Ask whoever runs this node to remove
          it.
        </p>
      )}
      <Problem error={error} />
    </div>
  )
}
