import { type ReactNode, useState } from 'react'
import { Form, NameInput } from './controls.tsx'
import { mailLink, useInvitation } from './links.ts'
import { account, ask, auth } from './session.ts'

const TITLES = { signIn: 'Sign in', signUp: 'Sign up', reset: 'Reset your password' }

type Mode = keyof typeof TITLES

export function SignIn({ notice, onDone }: { notice?: string; onDone?(): void }) {
  const invitation = useInvitation()
  const [mode, setMode] = useState<Mode>('signIn')
  const [mailedTo, setMailedTo] = useState('')

  async function submit({ name, email, password }: Record<string, string>) {
    if (mode === 'signUp') await ask(auth.signUp.email({ name: name.trim(), email, password }))
    else if (mode === 'reset') await ask(auth.requestPasswordReset({ email, redirectTo: '/' }))
    else {
      try {
        await ask(auth.signIn.email({ email, password }))
        await account.refresh()
        return onDone?.()
      } catch (error) {
        // An address that is not verified gets its link again.
        if ((error as Error).cause !== 'EMAIL_NOT_VERIFIED') throw error
      }
    }
    setMailedTo(email)
  }

  function switchTo(next: Mode, label: string) {
    const onClick = () => {
      setMode(next)
      setMailedTo('')
    }
    return <button onClick={onClick}>{label}</button>
  }

  if (mailedTo)
    return (
      <Card title="Check your mail">
        <p>
          Open the link in the mail to <b>{mailedTo}</b>.
          {mode === 'signUp' && ' If you have an account already, no mail comes: sign in instead.'}
        </p>
        {switchTo('signIn', 'Back to the sign-in')}
      </Card>
    )
  return (
    <Card title={TITLES[mode]}>
      {notice && mode === 'signIn' && <p role="alert">{notice}</p>}
      {mailLink.error && <p role="alert">That link has expired. Ask for a new one.</p>}
      {invitation && <p>You are invited to a group. Sign in or sign up to join it.</p>}
      <Form key={mode} button={mode === 'reset' ? 'Send a link' : TITLES[mode]} submit={submit}>
        {mode === 'signUp' && <NameInput label="Your name" autoComplete="name" />}
        <label>
          E-mail <input name="email" type="email" autoComplete="email" required />
        </label>
        {mode !== 'reset' && <Password isNew={mode === 'signUp'} />}
      </Form>
      <div className="row">
        {mode === 'signIn' ? switchTo('signUp', 'Create an account') : switchTo('signIn', 'Back')}
        {mode === 'signIn' && switchTo('reset', 'Forgot password?')}
      </div>
    </Card>
  )
}

/** A reset link leads here. So does a verification in another browser, since a stranger may have chosen the first password. */
export function NewPassword({ token, onDone }: { token: string; onDone(): void }) {
  const [isSaved, setSaved] = useState(false)
  async function submit({ password }: Record<string, string>) {
    await ask(auth.resetPassword({ token, newPassword: password }))
    await account.refresh()
    setSaved(true)
  }
  // A new password ends all sessions, also the one that a verification has just begun.
  if (isSaved) return <SignIn notice="Your password is saved. Sign in with it." onDone={onDone} />
  return (
    <Card title="Choose a password">
      <p>You then sign in with it.</p>
      <Form button="Save" submit={submit}>
        <Password isNew />
      </Form>
      <button onClick={onDone}>Cancel</button>
    </Card>
  )
}

export function Password({ isNew }: { isNew?: boolean }) {
  const autoComplete = isNew ? 'new-password' : 'current-password'
  return (
    <label>
      Password
      <input name="password" type="password" autoComplete={autoComplete} minLength={8} required />
    </label>
  )
}

function Card({ title, children }: { title: string; children: ReactNode }) {
  return (
    <main className="card form">
      <img src="icon.svg" alt="" />
      <h1>{title}</h1>
      {children}
    </main>
  )
}
