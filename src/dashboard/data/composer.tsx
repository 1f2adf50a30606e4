import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { Failure } from '../parts.tsx'
import { type RequestError, requestErrorOf, type Session } from '../session.ts'
import { showFault } from './area.tsx'
import { draftOf, keepDraft, NEW_ENTRY } from './drafts.ts'
import { Leaving } from './editor.tsx'
import { faultOf } from '../../core/json-syntax.ts'
import { useFields } from './fields.ts'
import { write } from './saving.ts'
import { focusField, ValueTabs } from './tabs.tsx'

export interface ComposerProps {
  readonly session: Session
  /** The initial text of the form's path field, such as the glob that the user is browsing. */
  readonly path: string
  /** Called with the path of the new entry, or with undefined if the form was cancelled. */
  readonly done: (path: string | undefined) => void
}

const INITIAL_TEXT = '{}'

/** A form that creates an entry. If its path ends in `*`, the node generates the last segment. */
export function Composer({ session, path: first, done }: ComposerProps) {
  const { path, text, type, isChanged } = useNewEntry(first)
  const [error, setError] = useState<RequestError>()
  const [busy, setBusy] = useState(false)
  const [leaving, setLeaving] = useState(false)
  const fault = useMemo(() => faultOf(text), [text])
  const area = useRef<HTMLTextAreaElement>(null)
  const form = useRef<HTMLFormElement>(null)
  const members = useFields(session, path)
  const pushes = path.endsWith('*')
  const leave = (made?: string): void => {
    keepDraft(NEW_ENTRY, undefined)
    done(made)
  }
  const ask = (): void => (isChanged ? setLeaving(true) : leave())
  const save = async (): Promise<void> => {
    if (fault !== undefined) return showFault(area, fault)
    // Ignore a second click while the first is being saved.
    if (busy) return
    setBusy(true)
    setError(undefined)
    try {
      const index = await write(session, path, text)
      leave(pushes ? path.slice(0, -1) + index : path)
    } catch (thrown) {
      setError(requestErrorOf(thrown))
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
      <PathField path={path} changed={(typed) => type(typed, text)} />
      <ValueTabs
        label="JSON"
        rows={8}
        {...{ session, members, text, fault, area }}
        changed={(json) => type(path, json)}
      />
      {error && <Failure error={error} />}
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

function useNewEntry(first: string) {
  const [{ path, text }, setEntry] = useState(() => {
    const draft = draftOf(NEW_ENTRY)
    return { path: draft?.path ?? first, text: draft?.text ?? INITIAL_TEXT }
  })
  const isChanged = path !== first || text !== INITIAL_TEXT
  useEffect(() => {
    keepDraft(NEW_ENTRY, isChanged ? { path, text, base: null } : undefined)
  }, [path, text])
  const type = (typed: string, json: string): void => setEntry({ path: typed, text: json })
  return { path, text, type, isChanged }
}

interface PathFieldProps {
  readonly path: string
  readonly changed: (path: string) => void
}

function PathField({ path, changed }: PathFieldProps) {
  const input = useRef<HTMLInputElement>(null)
  useEffect(() => input.current?.focus(), [])
  return (
    <label>
      Path
      <input
        ref={input}
        value={path}
        required
        placeholder="users/ada, or users/* to push to the list"
        autocapitalize="off"
        autocomplete="off"
        spellcheck={false}
        onInput={({ currentTarget }) => changed(currentTarget.value)}
      />
    </label>
  )
}
