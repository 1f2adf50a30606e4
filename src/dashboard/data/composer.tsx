import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { Failure } from '../parts.tsx'
import { type RequestError, requestErrorOf, type Session } from '../session.ts'
import { showFault } from './area.tsx'
import { NEW_ENTRY, type NewDraft, useDraft } from './drafts.ts'
import { Leaving } from './editor.tsx'
import { faultOf } from '../../core/json-syntax.ts'
import { useFields } from './fields.ts'
import { useValidity } from './inputs.tsx'
import { create, createId } from './saving.ts'
import { focusField, ValueTabs } from './tabs.tsx'
import { UnfinishedInputs } from './unfinished.ts'

export interface ComposerProps {
  readonly session: Session
  /** The initial text of the form's path field, such as the glob that the user is browsing. */
  readonly path: string
  /** Called with the path of the new entry, or with undefined if the form was cancelled. */
  readonly done: (path: string | undefined) => void
}

const INITIAL_TEXT = '{}'

/** A form that creates an entry. If its path ends in `*`, the last segment is generated. */
export function Composer({ session, path: first, done }: ComposerProps) {
  const { draft, isChanged, change, drop } = useDraft<NewDraft>(
    NEW_ENTRY,
    () => ({ path: first, text: INITIAL_TEXT, base: null, unfinished: [] }),
    ({ path, text }) => path !== first || text !== INITIAL_TEXT,
  )
  const { path, text } = draft
  const unfinished = new UnfinishedInputs(draft.unfinished, (all) => change({ unfinished: all }))
  const [error, setError] = useState<RequestError>()
  const [busy, setBusy] = useState(false)
  const [leaving, setLeaving] = useState(false)
  const fault = useMemo(() => faultOf(text), [text])
  const area = useRef<HTMLTextAreaElement>(null)
  const form = useRef<HTMLFormElement>(null)
  const members = useFields(session, path)
  const pushes = path.endsWith('*')
  const leave = (made?: string): void => {
    drop()
    done(made)
  }
  const ask = (): void => (isChanged ? setLeaving(true) : leave())
  const save = async (): Promise<void> => {
    if (fault !== undefined) return showFault(area, fault)
    // Ignore a second click while the first is being saved.
    if (busy) return
    setBusy(true)
    setError(undefined)
    const id = draft.id ?? createId()
    change({ id })
    try {
      leave(await create(session, path, text, id))
    } catch (thrown) {
      const error = requestErrorOf(thrown)
      if (wasStoredEarlier(error, pushes)) change({ id: undefined })
      setError(error)
      setBusy(false)
    }
  }
  return (
    <form
      class="panel composer"
      aria-label="New entry"
      ref={form}
      onSubmit={(event) => {
        event.preventDefault()
        void save()
      }}
      onKeyDown={(event) => {
        if (event.key === 'Escape' && !leaving) ask()
      }}
    >
      <h2>New entry</h2>
      <PathField path={path} changed={(typed) => change({ path: typed })} />
      <ValueTabs
        label="JSON"
        rows={8}
        {...{ session, members, text, fault, area, unfinished }}
        changed={(json) => change({ text: json })}
      />
      {error && (wasStoredEarlier(error, pushes) ? <StoredEarlier /> : <Failure error={error} />)}
      {leaving ? (
        <Leaving
          discard={() => leave()}
          stay={() => (setLeaving(false), focusField(form.current))}
        />
      ) : (
        <div class="actions">
          <button type="submit" class="primary" disabled={busy}>
            {pushes ? 'Push' : 'Create'}
          </button>
          <button type="button" onClick={ask}>
            {isChanged ? 'Discard…' : 'Close'}
          </button>
          <span class="quiet hint">
            {pushes ? 'A fresh index takes the place of *.' : 'What is there already stays.'}
          </span>
        </div>
      )}
    </form>
  )
}

/** True if the node has another value under the same id. At the path of an action, it refuses that as a second call. */
function wasStoredEarlier({ code }: RequestError, pushes: boolean): boolean {
  return code === 'SKERRY_IDEMPOTENCY_KEY_REUSED' || (pushes && code === 'SKERRY_CALL_INVALID')
}

function StoredEarlier() {
  return (
    <p class="failure" role="alert">
      Your earlier try was stored after all, without what you changed since. Edit that entry, or try
      again to store another.
    </p>
  )
}

interface PathFieldProps {
  readonly path: string
  readonly changed: (path: string) => void
}

function PathField({ path, changed }: PathFieldProps) {
  // A phone's keyboard adds a space after a word that it has completed.
  const fault = path === path.trim() ? '' : 'Remove the space at the start or end of the path.'
  const input = useValidity<HTMLInputElement>(fault)
  useEffect(() => input.current?.focus(), [])
  return (
    <>
      <label>
        Path
        <input
          ref={input}
          value={path}
          required
          aria-invalid={fault !== ''}
          placeholder="users/ada, or users/* to push to the list"
          autocapitalize="off"
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => changed(currentTarget.value)}
        />
      </label>
      {fault !== '' && <p class="fault">{fault}</p>}
    </>
  )
}
