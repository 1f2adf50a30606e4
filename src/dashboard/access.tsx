import { useState } from 'preact/hooks'
import { signIn } from '../client.ts'
import { sessionToken } from '../core/session.ts'
import { useDrafts } from './data/drafts.ts'
import { focus } from './parts.tsx'
import { usePermissions } from './permissions.ts'
import { keepToken, keptToken, NODE_URL, requestErrorOf } from './session.ts'
import { shortMoment } from './time.ts'

export interface AccessProps {
  readonly held: boolean
  /** Why the node refused the current token or requires one, such as `token-expired`. */
  readonly refusal: string | undefined
  readonly changed: () => void
}

/** Shows who is signed in, and lets the user sign in or out. */
export function Access({ held, refusal, changed }: AccessProps) {
  const permissions = usePermissions()
  const drafts = useDrafts()
  const [asked, setAsked] = useState(false)
  if (refusal !== undefined && !held) return null
  if (asked) {
    return (
      <div class="token-row">
        <SignIn held={held} refusal={refusal} changed={changed} />
      </div>
    )
  }
  // A visitor without a token may still have some permissions.
  if (!held && permissions.may('admin')) return null
  if (!held) {
    return (
      <button type="button" class="access" onClick={() => setAsked(true)}>
        Sign in…
      </button>
    )
  }
  const forget = (): void => {
    if (!drafts.discardAll()) return
    keepToken(undefined)
    changed()
  }
  const { answer } = permissions
  // The token of a sign-in is renewed, so its expiry is not the end of the session.
  const endMs = sessionToken(keptToken()) ? undefined : answer?.expiresMs
  const until = endMs === undefined ? '' : `, until ${shortMoment(endMs)}`
  return (
    <p class="access">
      {answer && (
        <span class="quiet">
          as {answer.userName ?? answer.name}
          {until}{' '}
        </span>
      )}
      <button type="button" onClick={forget}>
        Sign out
      </button>
    </p>
  )
}

/** Explains why a token is needed or was refused, and what to do next. */
function whyOf(held: boolean, refusal = ''): string {
  if (refusal === '') return 'Your permissions decide what you can see and do.'
  if (!held) return 'Whoever runs this node can give you a password or a token.'
  if (refusal === 'none')
    return 'You are signed in, but your permissions allow nothing in the dashboard. It needs the permission to read whole paths, or to monitor the node. Use your app instead, or sign in as somebody else.'
  if (sessionToken(keptToken())) return 'Your session has ended. Sign in again.'
  if (refusal === 'token-expired')
    return 'Your token has expired. Sign in again, or ask whoever runs the node for a new one.'
  return 'The node does not take this token. Check that it is whole. It may also have been withdrawn, or belong to another node.'
}

/** Asks for a name and password or for a token, with the reason why the previous token was refused. */
export function SignIn({ held, refusal, changed }: AccessProps) {
  return (
    <div class="panel token">
      <h2>{held && refusal === 'none' ? 'Nothing to show' : 'Sign in'}</h2>
      <p role="alert">{whyOf(held, refusal)}</p>
      <PasswordForm changed={changed} />
      <TokenForm changed={changed} />
      <p class="quiet hint">You stay signed in until this tab is closed, or the token ends.</p>
    </div>
  )
}

function PasswordForm({ changed }: Pick<AccessProps, 'changed'>) {
  const [failure, setFailure] = useState<string>()
  const [isWaiting, setWaiting] = useState(false)
  const submit = async (form: FormData): Promise<void> => {
    const [name, password] = [form.get('name') as string, form.get('password') as string]
    setWaiting(true)
    try {
      keepToken((await signIn(NODE_URL, { name, password })).token)
      changed()
    } catch (error) {
      setFailure(`Not signed in: ${requestErrorOf(error).message}.`)
      setWaiting(false)
    }
  }
  return (
    <form
      aria-label="Sign in"
      method="post"
      onSubmit={(event) => {
        event.preventDefault()
        void submit(new FormData(event.currentTarget))
      }}
    >
      <div class="find">
        <input
          name="name"
          aria-label="Name"
          placeholder="Name"
          autocomplete="username"
          required
          ref={focus}
        />
        <input
          name="password"
          type="password"
          aria-label="Password"
          placeholder="Password"
          autocomplete="current-password"
          required
        />
        <button type="submit" class="primary" disabled={isWaiting}>
          Sign in
        </button>
      </div>
      {failure && (
        <p class="failure" role="alert">
          {failure}
        </p>
      )}
    </form>
  )
}

function TokenForm({ changed }: Pick<AccessProps, 'changed'>) {
  const [text, setText] = useState('')
  const [invalid, setInvalid] = useState(false)
  return (
    <form
      aria-label="Token"
      onSubmit={(event) => {
        event.preventDefault()
        if (keepToken(text.trim())) changed()
        else setInvalid(true)
      }}
    >
      <div class="find">
        <input
          type="password"
          aria-label="Token"
          placeholder="or a token"
          autocomplete="off"
          value={text}
          aria-invalid={invalid}
          onInput={({ currentTarget }) => {
            setText(currentTarget.value)
            setInvalid(false)
          }}
        />
        <button type="submit">Use</button>
      </div>
      {invalid && (
        <p class="failure" role="alert">
          A token has no spaces, and ASCII only.
        </p>
      )}
    </form>
  )
}
