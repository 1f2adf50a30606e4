import { useState } from 'preact/hooks'
import { invitationLink, type InvitedUser } from '../../features/users/admin-api.ts'
import { visible } from '../json.ts'
import { NODE_URL } from '../session.ts'
import { dayAndTime } from '../time.ts'
import { Problem, useAction } from './action.tsx'
import { Dialog } from './dialog.tsx'

export function InvitationDialog({
  invited,
  onClose,
}: {
  invited: InvitedUser
  onClose: () => void
}) {
  const { person, invitation } = invited
  const [isCopied, setCopied] = useState(false)
  const { error, run } = useAction()
  const link = invitationLink(NODE_URL, invitation.code)
  const copy = () => navigator.clipboard.writeText(link).then(() => setCopied(true))
  return (
    <Dialog title={`Invitation for ${visible(person.name)}`} onClose={onClose}>
      <p>
        Send this link to them alone: whoever opens it chooses the password. It works once, until{' '}
        {dayAndTime(Date.parse(invitation.expires))}, and is not shown again.
      </p>
      <textarea
        aria-label="Invitation link"
        readOnly
        rows={3}
        value={link}
        onFocus={({ currentTarget }) => currentTarget.select()}
      />
      {person.credential !== 'none' && (
        <p class="quiet hint">Their current password works until they use the link.</p>
      )}
      {location.protocol !== 'https:' && (
        <p class="hint user-warning">
          {isSecureContext
            ? 'This address works only on this computer. For other devices, replace it with this node’s network address.'
            : 'This address is not HTTPS, so others on the network could read the password.'}
        </p>
      )}
      <Problem error={error} />
      <div class="actions">
        {isSecureContext && (
          <button type="button" class="primary" onClick={() => run(copy)}>
            {isCopied ? 'Copied' : 'Copy link'}
          </button>
        )}
        <button type="button" onClick={onClose}>
          Done
        </button>
      </div>
    </Dialog>
  )
}
