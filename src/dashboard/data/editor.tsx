import { useMemo, useRef, useState } from 'preact/hooks'
import { compact, indented } from '../json.ts'
import { Failure, focus } from '../parts.tsx'
import { usePermissions } from '../permissions.ts'
import { type RequestError, requestErrorOf, type Session } from '../session.ts'
import { showFault } from './area.tsx'
import { type Draft, useDraft } from './drafts.ts'
import { faultOf } from '../../core/json-syntax.ts'
import type { VersionedEntry } from './watched.ts'
import { type EntryFields, listUncontestedCounters } from './fields.ts'
import { compare, includesNames, withCurrentCounts } from './merge.ts'
import { Overtaken } from './overtaken.tsx'
import { saveEdit } from './saving.ts'
import { focusField, ValueTabs } from './tabs.tsx'
import { UnfinishedInputs } from './unfinished.ts'
import type { Version } from './versions.ts'

export interface EditorProps {
  readonly session: Session
  readonly path: string
  /** The stored entry, which may change during the edit. */
  readonly entry: VersionedEntry | null
  /** The history record of the stored entry, used to show its author. */
  readonly current: Version | undefined
  readonly members: EntryFields
  readonly reload: () => void
  readonly done: () => void
}

/** Edits an entry. After a concurrent change it shows both versions. */
export function Editor(props: EditorProps) {
  const { session, path, entry, current, members } = props
  const { text, base, isChanged, type, typed, unfinished, stocktakes, error, busy, save, discard } =
    useEditing(props)
  const mayWrite = usePermissions().may('write', path)
  const fault = useMemo(() => faultOf(text), [text])
  const [leaving, setLeaving] = useState(false)
  const area = useRef<HTMLTextAreaElement>(null)
  const form = useRef<HTMLFormElement>(null)
  const data = useMemo(() => entry && compact(entry.data), [entry])
  const { before, mine, isOvertaken, theirs } = useMemo(
    () => standingOf({ base, entry, members }, fault === undefined ? text : undefined, stocktakes),
    [base, entry, members, text, stocktakes.length],
  )
  const keep = (json: string, seen = entry): void => {
    if (mayWrite && form.current!.reportValidity()) void save(json, seen)
  }
  const submit = (): void => {
    if (fault !== undefined) showFault(area, fault)
    else if (!isOvertaken) keep(mine!, base)
  }
  const leave = (): void => (isChanged && !leaving ? setLeaving(true) : discard())
  return (
    <form
      class="editor"
      ref={form}
      onSubmit={(event) => {
        event.preventDefault()
        submit()
      }}
      onKeyDown={(event) => {
        if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) {
          event.preventDefault()
          submit()
        }
        if (event.key === 'Escape' && !leaving) leave()
      }}
    >
      <p class="quiet">{isChanged ? 'Your edit, not saved' : 'As it is stored'}</p>
      <ValueTabs
        label={`JSON of ${path}`}
        rows={14}
        {...{ session, members, text, fault, area, unfinished }}
        stored={data === null ? undefined : { data, typed }}
        changed={type}
        takesFocus
      />
      {error && <Failure error={error} />}
      {!mayWrite && <p class="notice">You may no longer change this entry.</p>}
      {isOvertaken && (
        <Overtaken
          key={theirs ?? entry?.version}
          {...{ before, mine, entry, current, busy, keep }}
          take={discard}
        />
      )}
      {leaving ? (
        <Leaving discard={discard} stay={() => (setLeaving(false), focusField(form.current))} />
      ) : (
        !isOvertaken && (
          <div class="actions">
            <button type="submit" class="primary" disabled={busy || !mayWrite}>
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

/**
 * Compares an edit with the stored entry. Additions to counters that were not edited don't count as conflicts.
 * @param text undefined while the edit is not valid JSON
 */
function standingOf(
  {
    base,
    entry,
    members,
  }: Pick<EditorProps, 'entry' | 'members'> & { base: VersionedEntry | null },
  text: string | undefined,
  stocktakes: readonly (readonly string[])[],
) {
  if (!base || !entry || base.version === entry.version) {
    return { before: base?.data, mine: text, isOvertaken: base?.version !== entry?.version }
  }
  const { before, mine } = withCurrentCounts(
    { before: base.data, theirs: entry.data, mine: text ?? base.data },
    listUncontestedCounters(base, members, stocktakes),
    stocktakes,
  )
  const { differences } = compare(before, entry.data, before)
  // An addition to a counter does not change this text, so the user's choices so far are kept.
  const theirs = JSON.stringify(differences.map((each) => [each.name, each.theirs]))
  return {
    before,
    mine: text === undefined ? undefined : mine,
    isOvertaken: differences.length > 0,
    theirs,
  }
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

function useEditing({ session, path, entry, members, reload, done }: EditorProps) {
  const stocktakesIn = ({ typed = [] }: Draft) =>
    members.counts.map(({ names }) => names).filter((names) => includesNames(typed, names))
  const { draft, isChanged, change, drop } = useDraft<Draft>(
    path,
    () => ({ text: textOf(entry), base: entry, unfinished: [] }),
    (edited) => edited.text !== textOf(edited.base) || stocktakesIn(edited).length > 0,
  )
  const { text, base } = draft
  const stocktakes = stocktakesIn(draft)
  const [error, setError] = useState<RequestError>()
  const [busy, setBusy] = useState(false)
  const type = (text: string): void => change({ text })
  const typed = (names: readonly string[]): void => {
    const { typed: known = [] } = draft
    if (!includesNames(known, names)) change({ typed: [...known, names] })
  }
  const unfinished = new UnfinishedInputs(draft.unfinished, (all) => change({ unfinished: all }))
  const discard = (): void => {
    drop()
    done()
  }
  const save = async (json: string, seen: VersionedEntry | null): Promise<void> => {
    if (busy) return
    setBusy(true)
    setError(undefined)
    try {
      await saveEdit(session, path, { text: json, stocktakes, seen }, entry)
      discard()
    } catch (thrown) {
      setError(requestErrorOf(thrown))
      // Without a socket, nothing else would bring the change that was in the way.
      reload()
    } finally {
      setBusy(false)
    }
  }
  return { text, base, isChanged, type, typed, unfinished, stocktakes, error, busy, save, discard }
}

/** Caches each entry's indented JSON, since the editor compares its text with that JSON at every key press. */
const texts = new WeakMap<VersionedEntry, string>()

function textOf(entry: VersionedEntry | null): string {
  if (entry === null) return '{}'
  const text = texts.get(entry) ?? indented(entry.data).text
  texts.set(entry, text)
  return text
}
