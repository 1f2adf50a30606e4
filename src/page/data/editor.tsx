import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { compact, indented } from '../json.ts'
import { Failure, focus } from '../parts.tsx'
import { encodePath, type RequestError, requestErrorOf, type Session } from '../session.ts'
import { JsonArea, showFault } from './area.tsx'
import { draftOf, keepDraft } from './drafts.ts'
import { faultOf } from './fault.ts'
import type { VersionedEntry } from './watched.ts'
import { mergePatchOf } from './merge.ts'
import { Overtaken } from './overtaken.tsx'
import { conditionOn } from './restore.tsx'
import type { Version } from './versions.ts'

export interface EditorProps {
  readonly session: Session
  readonly path: string
  /** The stored entry, which may change during the edit. */
  readonly entry: VersionedEntry | null
  /** The history record of the stored entry, used to show its author. */
  readonly current: Version | undefined
  readonly done: () => void
}

/** Edits the JSON of an entry. After a concurrent change it shows both versions. */
export function Editor(props: EditorProps) {
  const { path, entry, current } = props
  const { text, type, base, error, busy, save, discard } = useEditing(props)
  const fault = useMemo(() => faultOf(text), [text])
  const [leaving, setLeaving] = useState(false)
  const area = useRef<HTMLTextAreaElement>(null)
  useEffect(() => area.current?.focus(), [])
  const isChanged = text !== textOf(base)
  const isOvertaken = base?.version !== entry?.version
  const submit = (): void => {
    if (fault !== undefined) showFault(area, fault)
    else if (!isOvertaken) save(text, base)
  }
  const leave = (): void => (isChanged && !leaving ? setLeaving(true) : discard())
  return (
    <form
      class="editor"
      onSubmit={(event) => {
        event.preventDefault()
        submit()
      }}
      onKeyDown={(event) => {
        if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) submit()
        if (event.key === 'Escape' && !leaving) leave()
      }}
    >
      <p class="quiet">{isChanged ? 'Your edit, not saved' : 'As it is stored'}</p>
      <JsonArea label={`JSON of ${path}`} rows={14} {...{ text, fault, area }} changed={type} />
      {error && <Failure error={error} />}
      {isOvertaken && (
        <Overtaken
          key={entry?.version}
          {...{ base, entry, current, busy }}
          mine={fault === undefined ? text : undefined}
          keep={(kept) => save(kept, entry)}
          take={discard}
        />
      )}
      {leaving ? (
        <Leaving discard={discard} stay={() => (setLeaving(false), area.current?.focus())} />
      ) : (
        !isOvertaken && (
          <div class="actions">
            <button type="submit" class="primary" disabled={busy}>
              Save
            </button>
            <button type="button" onClick={leave}>
              {isChanged ? 'Discard…' : 'Close'}
            </button>
            <span class="quiet hint">Ctrl+Enter saves</span>
          </div>
        )
      )}
    </form>
  )
}

export interface LeavingProps {
  readonly discard: () => void
  readonly stay: () => void
}

export function Leaving({ discard, stay }: LeavingProps) {
  return (
    <div class="actions" role="group" aria-label="Confirm">
      Discard what you typed?
      <button type="button" class="danger" onClick={discard}>
        Discard
      </button>
      <button type="button" ref={focus} onClick={stay}>
        Go on editing
      </button>
    </div>
  )
}

function useEditing({ session, path, entry, done }: EditorProps) {
  const [{ text, base }, setDraft] = useState(
    () => draftOf(path) ?? { text: textOf(entry), base: entry },
  )
  const [error, setError] = useState<RequestError>()
  const [busy, setBusy] = useState(false)
  const type = (typed: string): void => {
    setDraft({ text: typed, base })
    keepDraft(path, typed === textOf(base) ? undefined : { text: typed, base })
  }
  const discard = (): void => {
    keepDraft(path, undefined)
    done()
  }
  const saveOver = async (json: string, over: VersionedEntry | null): Promise<void> => {
    if (busy) return
    setBusy(true)
    setError(undefined)
    try {
      await saveChanges(session, path, json, over)
      discard()
    } catch (thrown) {
      setError(requestErrorOf(thrown))
    } finally {
      setBusy(false)
    }
  }
  const save = (json: string, over: VersionedEntry | null): void => void saveOver(json, over)
  return { text, base, type, error, busy, save, discard }
}

/** Caches each entry's indented JSON, since the editor compares its text with that JSON at every key press. */
const texts = new WeakMap<VersionedEntry, string>()

function textOf(entry: VersionedEntry | null): string {
  if (entry === null) return ''
  const text = texts.get(entry) ?? indented(entry.data).text
  texts.set(entry, text)
  return text
}

/** Saves an edit as a merge patch if possible, so that hidden or concurrently changed JSON members survive. */
export async function saveChanges(
  session: Session,
  path: string,
  text: string,
  over: Pick<VersionedEntry, 'data' | 'version'> | null,
): Promise<unknown> {
  const body = over === null ? undefined : mergePatchOf(compact(over.data), compact(text))
  if (body === undefined) return write(session, path, text, over?.version)
  const headers = { 'content-type': 'application/merge-patch+json', ...conditionOn(over!.version) }
  return session.request(encodePath(path), { method: 'PATCH', headers, body })
}

/**
 * Writes compact JSON to a path. For a glob such as `users/*`, the node creates a new path.
 * @param version the version that the path must still have; undefined if it must be empty
 * @returns the last segment of the entry's path
 * @throws RequestError
 */
export async function write(
  session: Session,
  path: string,
  text: string,
  version?: string,
): Promise<string> {
  const response = await session.request(encodePath(path), {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...conditionOn(version) },
    body: compact(text),
  })
  return ((await response.json()) as { index: string }).index
}
