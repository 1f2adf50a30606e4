import { useEffect, useState } from 'react'
import type { RefusedWrite } from 'skerry/client'
import { useSync } from 'skerry/react'
import { forgetInvitation, useInvitation } from './links.ts'
import type { Message } from './messages.ts'
import { ask, auth, report, useSession } from './session.ts'

/** Tells the user of invitations, updates, and messages that went wrong, which may be hours after they were written. */
export function Notices() {
  const { sync } = useSession().client
  const { refused, overruled, setAside, lastError } = useSync({ sync })
  const invitation = useInvitation()
  const [hasUpdate, setHasUpdate] = useState(false)
  useEffect(() => {
    const updated = () => setHasUpdate(true)
    addEventListener('skerry:update', updated)
    return () => removeEventListener('skerry:update', updated)
  }, [])
  // It is no news that a read mark loses to one of another device, or that a message was deleted already.
  useEffect(() => {
    for (const { write } of overruled)
      if (write.kind === 'delete' || write.path.startsWith('users/'))
        sync.dismiss(write.path, 'overruled').catch(report)
  }, [sync, overruled])
  return (
    <div className="notices">
      {invitation && <Invitation code={invitation} />}
      {refused
        .filter(({ write }) => write.path.startsWith('groups/'))
        .map((each) => (
          <Refused key={each.write.stamp} {...each} />
        ))}
      {!!setAside && (
        <p role="alert">
          The server has lost recent messages. Stay signed in, so that they can be recovered from
          this device.
        </p>
      )}
      {lastError?.code === 'SKERRY_QUOTA_EXCEEDED' && (
        <p role="alert">
          You have written a lot in a short time. Your messages wait on this device, and will be
          sent later.
        </p>
      )}
      <StorageWarning />
      {hasUpdate && (
        <p role="alert">
          <span>A new version is ready.</span>
          <button onClick={() => location.reload()}>Reload</button>
        </p>
      )}
    </div>
  )
}

/** Safari deletes a site's data after seven days without a visit, unless the app is on the home screen. */
function StorageWarning() {
  const { storage, online, pending, refused } = useSync(useSession().client)
  if (storage === 'lasting' || online || pending + refused.length === 0) return null
  return (
    <p role="alert">
      This browser may delete unsent messages. Connect to send them. To keep later ones safe, add
      this app to your home screen.
    </p>
  )
}

/** A link joins only after a click, since the members then see the user's name and address. */
function Invitation({ code }: { code: string }) {
  async function join() {
    const request = { method: 'POST', body: { code } }
    const call = auth.$fetch<{ organizationId: string }>('/invite-link/accept', request)
    location.hash = (await ask(call)).organizationId
    forgetInvitation()
  }
  return (
    <p role="alert">
      <span>You are invited to a group. Its members will see your name and address.</span>
      <button onClick={() => join().catch(report)}>Join</button>
      <button onClick={forgetInvitation}>Decline</button>
    </p>
  )
}

/** The device has the only copy of a refused message, so the notice shows all its text. */
function Refused({ write, error }: RefusedWrite) {
  const { sync } = useSession().client
  const { roles } = useSync({ sync })
  const hasLeft = roles && !roles.includes(`member:${write.path.split('/')[1]}`)
  const reason = hasLeft ? 'you are not in its group' : error.message
  // Without a question, a double tap would also discard the next message, which moves under the finger.
  const discard = () =>
    confirm('Discard this change for good?') && sync.dismiss(write.path, 'refused').catch(report)
  return (
    <p role="alert">
      {write.kind === 'delete' ? (
        <span>A message was not deleted, since {reason}.</span>
      ) : (
        <span>
          Not sent, since {reason}: <q>{(write.data as Message).text}</q>
        </span>
      )}
      <button onClick={() => sync.retry(write.path).catch(report)}>Try again</button>
      <button onClick={discard}>Discard</button>
    </p>
  )
}
