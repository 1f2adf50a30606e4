import { useActionState, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { useSync } from 'skerry/react'
import { Board } from './board.tsx'
import { Notices } from './notices.tsx'
import { client, report, signIn, signOut } from './session.ts'

function App() {
  const { principal, roles, online, pending, lastError } = useSync(client)
  const [chosen, choose] = useState(sessionStorage.team)
  if (!localStorage.token || lastError?.status === 401) return <SignIn />
  const teams = roles?.flatMap((role) => /^member:(.+)/.exec(role)?.[1] ?? []) ?? []
  const team = teams.find((name) => name === chosen) ?? teams.at(0)
  return (
    <>
      <header className="top">
        <img src="icon.svg" alt="Board" />
        <nav aria-label="Teams">
          {teams.map((name) => (
            <button
              key={name}
              aria-current={name === team}
              onClick={() => choose((sessionStorage.team = name))}
            >
              {name}
            </button>
          ))}
        </nav>
        <span role="status" className={online ? 'online' : 'offline'}>
          {online ? 'Online' : 'Offline'}
          {pending > 0 && `, ${pending} to send`}
        </span>
        <button onClick={() => signOut().catch(report)}>Sign out {principal}</button>
      </header>
      <main key={principal}>
        <Notices />
        {team ? <Board key={team} team={team} /> : roles && <p>You are in no team yet.</p>}
      </main>
    </>
  )
}

function SignIn() {
  const ended = localStorage.token ? 'Your sign-in has ended. Unsent changes stay here.' : ''
  const [name, setName] = useState('')
  const [problem, submit, isWaiting] = useActionState(async (_: string, form: FormData) => {
    try {
      await signIn(name.trim(), String(form.get('password')))
      return ''
    } catch (error) {
      return `Not signed in: ${(error as Error).message}.`
    }
  }, ended)
  return (
    <form className="sign-in" action={submit}>
      <img src="icon.svg" alt="" />
      <h1>Welcome to Board</h1>
      {problem && <p role="alert">{problem}</p>}
      <label>
        Your name
        <input
          name="name"
          value={name}
          onChange={({ target }) => setName(target.value)}
          autoComplete="username"
          required
          autoFocus
        />
      </label>
      <label>
        Password <input name="password" type="password" autoComplete="current-password" required />
      </label>
      <button disabled={isWaiting}>Sign in</button>
    </form>
  )
}

createRoot(document.getElementById('root')!).render(<App />)
