import { useActionState, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { connect, signIn } from 'skerry/client'
import { type Paths, retrySales, type Shop } from './sales.ts'
import { savedShift, saveShift, useCashier } from './shift.ts'
import { type Cart, Till, type TillProps } from './till.tsx'

function App() {
  const cashier = useCashier()
  const [notice, setNotice] = useState('')
  // The cart outlives a sign-in, since the customer is still waiting.
  const [cart, setCart] = useState<Cart>({})
  if (cashier === undefined) return <SignIn notice={notice} />
  return <Session key={cashier} {...{ cashier, cart, setCart, setNotice }} />
}

function SignIn({ notice }: { notice: string }) {
  const [problem, submit, isWaiting] = useActionState(async (_: string, form: FormData) => {
    const [name, password] = [String(form.get('name')).trim(), String(form.get('password'))]
    try {
      const user = await signIn(location.origin, { name, password })
      // The node's spelling makes "Ada" and "ada" one cashier.
      saveShift({ cashier: user.name ?? name, token: user.token })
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

type SessionProps = Omit<TillProps, 'shop' | 'signOut'> & { setNotice(notice: string): void }

function Session({ cashier, cart, setCart, setNotice }: SessionProps) {
  const [shop, setShop] = useState<Shop>()
  useEffect(() => {
    setNotice('')
    const client = connect<Paths>(location.origin, {
      token() {
        const shift = savedShift()
        if (shift?.cashier !== cashier) throw new Error('signed out in another tab')
        return shift.token
      },
      // The client renews the token while the till is open.
      onToken: ({ token }) => saveShift({ cashier, token }),
      offline: true,
      // Each shift delivers the sales that the one before has left.
      device: true,
      keep: ['articles/*', 'stock/*'],
    })
    const stop = client.sync.subscribe(({ lastError }) => {
      if (lastError?.status !== 401 || savedShift()?.cashier !== cashier) return
      setNotice('Your sign-in has ended. The cart and unsent sales stay on this till.')
      saveShift(null)
    })
    const stopRetries = retrySales(client)
    setShop(client)
    return () => {
      stop()
      stopRetries()
      void client.close()
    }
  }, [cashier])
  const signOut = () => {
    const warning = 'Nobody can sign in until this till is online again. Sign out anyway?'
    if (!shop?.sync.state.online && !confirm(warning)) return
    setCart({})
    saveShift(null)
  }
  return shop && <Till {...{ shop, cashier, cart, setCart, signOut }} />
}

createRoot(document.getElementById('root')!).render(<App />)
