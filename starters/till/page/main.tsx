import { useActionState, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { connect, signIn } from 'skerry/client'
import type { Paths, Shop } from './sales.ts'
import { Till } from './till.tsx'

/** Who is at the till. It is kept through a reload, since only the shop's node can check a password. */
interface Shift {
  cashier: string
  token: string
}

function App() {
  const [shift, setShift] = useState<Shift | null>(JSON.parse(localStorage.shift ?? 'null'))
  const [notice, setNotice] = useState('')
  useEffect(() => localStorage.setItem('shift', JSON.stringify(shift)), [shift])
  const end = (why: string) => {
    setNotice(why)
    setShift(null)
  }
  return shift ? <Session {...shift} end={end} /> : <SignIn notice={notice} begin={setShift} />
}

function SignIn({ notice, begin }: { notice: string; begin(shift: Shift): void }) {
  const [problem, submit, isWaiting] = useActionState(async (_: string, form: FormData) => {
    const [name, password] = [String(form.get('name')).trim(), String(form.get('password'))]
    try {
      const { token } = await signIn(location.origin, { name, password })
      begin({ cashier: name, token })
      return ''
    } catch (error) {
      return `Not signed in: ${(error as Error).message}.`
    }
  }, notice)
  return (
    <form action={submit}>
      <h1>Till</h1>
      {problem && <p role="alert">{problem}</p>}
      <label>
        Your name <input name="name" autoComplete="username" required autoFocus />
      </label>
      <label>
        Password <input name="password" type="password" autoComplete="current-password" required />
      </label>
      <button className="primary" disabled={isWaiting}>
        Sign in
      </button>
    </form>
  )
}

function Session({ token, cashier, end }: Shift & { end(why: string): void }) {
  const [shop, setShop] = useState<Shop>()
  useEffect(() => {
    const keep = ['articles/*', 'stock/*']
    // With `device`, each shift delivers the sales that the one before has left.
    const client = connect<Paths>(location.origin, { token, offline: true, device: true, keep })
    const stop = client.sync.subscribe(({ lastError }) => {
      if (lastError?.status === 401) end('Your sign-in has ended. Unsent sales stay on this till.')
    })
    setShop(client)
    return () => {
      stop()
      void client.close()
    }
  }, [token])
  const signOut = () => {
    const warning = 'Nobody can sign in until this till is online again. Sign out anyway?'
    if (shop?.sync.state.online || confirm(warning)) end('')
  }
  return shop && <Till shop={shop} cashier={cashier} signOut={signOut} />
}

createRoot(document.getElementById('root')!).render(<App />)
