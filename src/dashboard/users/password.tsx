import type { ComponentChildren, InputHTMLAttributes } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import type { OwnAccount } from '../../features/users/admin-api.ts'
import { useLoaded } from '../poll.ts'
import { useRoute } from '../route.ts'
import { NODE_URL, Session } from '../session.ts'
import { Problem, send, useAction } from './action.tsx'

/** The page at `/_skerry/password`. The fragment of its URL is the code of an invitation, if there is one. */
export function PasswordPage() {
  const code = useRoute().tab
  const session = useMemo(() => new Session(undefined), [])
  useEffect(() => void (document.title = 'Set your password'), [])
  return (
    <main class="password-page">
      <img src={`${NODE_URL}_skerry/dashboard/icon.svg`} alt="" width={40} height={40} />
      {code ? (
        <ByInvitation key={code} {...{ session, code }} />
      ) : (
        <WithoutLink session={session} />
      )}
    </main>
  )
}

function ByInvitation({ session, code }: { session: Session; code: string }) {
  const { value: account, error } = useLoaded(
    () => send<OwnAccount>(session, '_skerry/invitation', { code }),
    [],
  )
  if (account === undefined) {
    return (
      <section class="panel">
        <h1>Set your password</h1>
        {error ? <Problem error={error} /> : <p class="quiet">Checking your invitation…</p>}
      </section>
    )
  }
  return (
    <PasswordForm session={session} title="Set your password" allowsPin={account.allowsPin}>
      <input type="hidden" name="code" value={code} />
      <Field label="You sign in as" value={account.name} readOnly autocomplete="username" />
    </PasswordForm>
  )
}

function WithoutLink({ session }: { session: Session }) {
  const [knowsPassword, setKnowsPassword] = useState(false)
  if (knowsPassword) {
    return (
      <PasswordForm session={session} title="Change your password" allowsPin={false}>
        <Field label="Name" name="name" autocomplete="username" />
        <Field
          label="Current password"
          name="oldPassword"
          type="password"
          autocomplete="current-password"
        />
      </PasswordForm>
    )
  }
  return (
    <form
      class="panel"
      onSubmit={(event) => {
        event.preventDefault()
        // A whole link may have been pasted.
        location.hash = (new FormData(event.currentTarget).get('code') as string).replace(
          /.*#|\s/g,
          '',
        )
      }}
    >
      <h1>Set your password</h1>
      <p>Ask your manager for an invitation if you are new, or need a new password.</p>
      <Field label="Invitation code" name="code" autocomplete="off" autocapitalize="none" />
      <button type="submit" class="primary">
        Continue
      </button>
      <button type="button" class="plain link" onClick={() => setKnowsPassword(true)}>
        I sign in at this node and know my password
      </button>
    </form>
  )
}

interface PasswordFormProps {
  readonly session: Session
  readonly title: string
  readonly allowsPin: boolean
  /** The inputs that prove who the user is. */
  readonly children: ComponentChildren
}

function PasswordForm({ session, title, allowsPin, children }: PasswordFormProps) {
  const { isBusy, error, run } = useAction()
  const [account, setAccount] = useState<OwnAccount>()
  const submit = async (form: FormData): Promise<void> => {
    const { repeated, ...body } = Object.fromEntries(form)
    if (repeated !== body['password']) throw new Error('The two passwords differ.')
    setAccount(await send<OwnAccount>(session, '_skerry/password', body))
  }
  if (account) return <Confirmation account={account} />
  return (
    <form
      class="panel"
      method="post"
      onSubmit={(event) => {
        event.preventDefault()
        run(() => submit(new FormData(event.currentTarget)))
      }}
    >
      <h1>{title}</h1>
      {children}
      <Field
        label="New password"
        name="password"
        type="password"
        autocomplete="new-password"
        minLength={allowsPin ? 4 : 8}
        aria-describedby="rule"
      />
      <p id="rule" class="quiet hint">
        At least eight characters, not only digits{allowsPin && '; or a PIN of at least four'}.
        Choose one that you have not used before.
      </p>
      <Field label="Repeat it" name="repeated" type="password" autocomplete="new-password" />
      <Problem error={error} />
      <button type="submit" class="primary" aria-disabled={isBusy}>
        Set password
      </button>
    </form>
  )
}

function Confirmation({ account: { name, at } }: { account: OwnAccount }) {
  return (
    <section class="panel" role="alert">
      <h1>Your password is set</h1>
      <p>
        Sign in as <strong>{name}</strong>{' '}
        {at.length > 0 ? 'where you work' : <a href={NODE_URL}>at this node</a>}.
      </p>
      {at.length > 0 && (
        <p class="quiet">A node that is offline right now accepts it once it has reconnected.</p>
      )}
    </section>
  )
}

function Field({ label, ...input }: { label: string } & InputHTMLAttributes<HTMLInputElement>) {
  return (
    <label>
      {label}
      <input required {...input} />
    </label>
  )
}
