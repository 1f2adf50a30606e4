import { type ReactNode, useState } from 'react'
import { Form, NameInput } from './controls.tsx'
import { forgetPasswordToken, RESET_PAGE, useInvitation } from './links.ts'
import { account, ask, auth } from './session.ts'

const TITLES = { signIn: 'Sign in', signUp: 'Sign up', reset: 'Reset your password' }

export const EXPIRED = 'That link has expired. Ask for a new one.'

type Mode = keyof typeof TITLES

interface SignInProps {
  firstMode?: Mode
  /** Shown in the first mode. */
  notice?: string
  onDone?(): void
}

export function SignIn({ firstMode = 'signIn', notice, onDone }: SignInProps) {
  const invitation = useInvitation()
  const [mode, setMode] = useState(firstMode)
  const [mailedTo, setMailedTo] = useState('')

  async function submit({ name, email, password }: Record<string, string>) {
    if (mode === 'signUp') await ask(auth.signUp.email({ name: name.trim(), email, password }))
    else if (mode === 'reset')
      await ask(auth.requestPasswordReset({ email, redirectTo: RESET_PAGE }))
    else {
      try {
        await ask(auth.signIn.email({ email, password }))
        await account.refresh()
        forgetPasswordToken()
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
          {mode !== 'reset' && ' In another browser, it asks you for a new password.'}
          {mode === 'signUp' && ' If you have an account already, no mail comes: sign in instead.'}
        </p>
        {switchTo('signIn', 'Back to the sign-in')}
      </Card>
    )
  return (
    <Card title={TITLES[mode]}>
      {notice && mode === firstMode && <p role="alert">{notice}</p>}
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

interface NewPasswordProps {
  token: string
  onSaved(): void
  /** Missing if the user has no password, and so must not leave. */
  onCancel?(): void
}

/** A reset link leads here. So does a verification in another browser, which drops the first password. */
export function NewPassword({ token, onSaved, onCancel }: NewPasswordProps) {
  const [hasExpired, setExpired] = useState(false)
  async function submit({ password }: Record<string, string>) {
    try {
      await ask(auth.resetPassword({ token, newPassword: password }))
    } catch (error) {
      if ((error as Error).cause !== 'INVALID_TOKEN') throw error
      return setExpired(true)
    }
    await account.refresh()
    onSaved()
  }
  if (hasExpired) return <SignIn firstMode="reset" notice={EXPIRED} onDone={onCancel} />
  return (
    <Card title="Choose a password">
      {!onCancel && (
        <p>
          Your address is verified. You signed up in another browser, so for your safety{' '}
          <b>that password no longer works</b>. Enter it again, or choose a new one.
        </p>
      )}
      <Form button="Save" submit={submit}>
        <Password isNew />
      </Form>
      {onCancel && <button onClick={onCancel}>Cancel</button>}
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
