import { useState } from 'preact/hooks'
import { dropDrafts } from './data/drafts.ts'
import { focus } from './parts.tsx'
import { useRights } from './rights.ts'
import { keepToken } from './session.ts'
import { shortMoment } from './time.ts'

export interface AccessProps {
  readonly held: boolean
  /** The node's error message, if it refused the current token or requires one. */
  readonly refusal: string | undefined
  readonly changed: () => void
}

/** Shows the name of the token's principal, and lets the user enter or forget a token. */
export function Access({ held, refusal, changed }: AccessProps) {
  const rights = useRights()
  const [asked, setAsked] = useState(false)
  if (refusal !== undefined) return null
  if (asked) {
    return (
      <div class="token-row">
        <TokenForm held={held} refusal={refusal} changed={changed} />
      </div>
    )
  }
  // A visitor without a token may still have some rights.
  if (!held && rights.may('admin')) return null
  if (!held) {
    return (
      <button type="button" class="access" onClick={() => setAsked(true)}>
        Use a token…
      </button>
    )
  }
  const forget = (): void => {
    if (!dropDrafts()) return
    keepToken(undefined)
    changed()
  }
  const { answer } = rights
  const until = answer?.expiresMs === undefined ? '' : `, until ${shortMoment(answer.expiresMs)}`
  return (
    <p class="access">
      {answer && (
        <span class="quiet">
          as {answer.name}
          {until}{' '}
        </span>
      )}
      <button type="button" onClick={forget}>
        Forget token
      </button>
    </p>
  )
}

/** Explains why a token is needed or was refused, and what to do next. */
function whyOf(held: boolean, refusal = ''): readonly [what: string, next: string] {
  if (refusal === '') return ['Use a token.', 'What you may see and do goes by it.']
  if (!held) {
    return [
      'This node asks for a token.',
      'Whoever runs it can give you one: tokens stand in its token file, or come from its identity provider.',
    ]
  }
  if (/expired|"exp"/.test(refusal)) {
    return [
      'Your token has expired.',
      'Ask whoever runs the node for a new one, and enter it here.',
    ]
  }
  return [
    'The node does not take this token.',
    'Check that it is whole. It may also have been withdrawn, or belong to another node.',
  ]
}

/** A form for entering a token, with the reason why the previous one was refused. */
export function TokenForm({ held, refusal, changed }: AccessProps) {
  const [text, setText] = useState('')
  const [invalid, setInvalid] = useState(false)
  const [what, next] = whyOf(held, refusal)
  return (
    <form
      class="panel token"
      aria-label="Token"
      onSubmit={(event) => {
        event.preventDefault()
        if (keepToken(text.trim())) changed()
        else setInvalid(true)
      }}
    >
      <div role="alert">
        <h2>{what}</h2>
      </div>
      <p>{next}</p>
      <div class="find">
        <input
          type="password"
          aria-label="Token"
          autocomplete="off"
          ref={focus}
          value={text}
          aria-invalid={invalid}
          onInput={({ currentTarget }) => {
            setText(currentTarget.value)
            setInvalid(false)
          }}
        />
        <button type="submit" class="primary">
          Use
        </button>
      </div>
      {invalid && (
        <p class="failure" role="alert">
          A token has no spaces, and ASCII only.
        </p>
      )}
      <p class="quiet hint">It stays in this tab, and goes with it.</p>
    </form>
  )
}
