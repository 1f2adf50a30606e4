import { useState, useSyncExternalStore } from 'react'
import { createRoot } from 'react-dom/client'
import { useSync } from 'skerry/react'
import { Conversation } from './conversation.tsx'
import { Groups } from './groups.tsx'
import { mailLink, useOpenGroup } from './links.ts'
import { Notices } from './notices.tsx'
import { account, Session, useSession } from './session.ts'
import { NewPassword, SignIn } from './sign-in.tsx'

function App() {
  const state = useSyncExternalStore(account.subscribe, () => account.state)
  const [token, setToken] = useState(mailLink.token)
  if (token) return <NewPassword token={token} onDone={() => setToken('')} />
  if (state.status === 'loading') return null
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
