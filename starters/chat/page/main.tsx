import { useState, useSyncExternalStore } from 'react'
import { createRoot } from 'react-dom/client'
import { useSync } from 'skerry/react'
import { Conversation } from './conversation.tsx'
import { Groups } from './groups.tsx'
import { forgetPasswordToken, mailLink, useOpenGroup, usePasswordToken } from './links.ts'
import { Notices } from './notices.tsx'
import { account, Session, useSession } from './session.ts'
import { EXPIRED, NewPassword, SignIn } from './sign-in.tsx'

function App() {
  const state = useSyncExternalStore(account.subscribe, () => account.state)
  const [resetToken, setResetToken] = useState(mailLink.resetToken)
  const [hasExpiredLink, setExpiredLink] = useState(mailLink.hasExpired)
  const passwordToken = usePasswordToken()
  const [isSaved, setSaved] = useState(false)
  function onSaved() {
    setSaved(true)
    setResetToken(undefined)
    forgetPasswordToken()
  }
  // A new password ends all sessions, also the one that a verification has just begun.
  if (isSaved)
    return (
      <SignIn notice="Your password is saved. Sign in with it." onDone={() => setSaved(false)} />
    )
  if (resetToken)
    return (
      <NewPassword token={resetToken} onSaved={onSaved} onCancel={() => setResetToken(undefined)} />
    )
  if (passwordToken) return <NewPassword token={passwordToken} onSaved={onSaved} />
  if (state.status === 'loading') return null
  if (hasExpiredLink && state.status !== 'signed-in')
    return <SignIn notice={EXPIRED} onDone={() => setExpiredLink(false)} />
  if (state.status === 'expired')
    return <SignIn notice="Your session has ended. Your messages stay on this device." />
  if (state.status !== 'signed-in') return <SignIn />
  return (
    <Session value={state} key={state.user.id}>
      <Chat />
    </Session>
  )
}

function Chat() {
  const { roles } = useSync(useSession().client)
  const groups = roles?.flatMap((role) => /^member:(.+)/.exec(role)?.[1] ?? [])
  const chosen = useOpenGroup()
  const open = groups?.find((group) => group === chosen)
  return (
    <>
      <Notices />
      <div className={open ? 'chat open' : 'chat'}>
        <Groups groups={groups} open={open} />
        {open ? (
          <Conversation key={open} group={open} />
        ) : (
          <main className="empty">Choose a group, or start a new one.</main>
        )}
      </div>
    </>
  )
}

createRoot(document.getElementById('root')!).render(<App />)
