import { useMemo, useRef, useState } from 'preact/hooks'
import { compact } from '../json.ts'
import { Failure, focus } from '../parts.tsx'
import { usePermissions } from '../permissions.ts'
import { showFault } from './area.tsx'
import { type EditingProps, useEditing } from './editing.ts'
import { faultOf } from '../../core/json-syntax.ts'
import type { VersionedEntry } from './watched.ts'
import { listChangedCounters, splitCounters } from './fields.ts'
import { compare, fieldAt, withCurrentCounts } from './merge.ts'
import { Overtaken } from './overtaken.tsx'
import { focusField, ValueTabs } from './tabs.tsx'
import type { Version } from './versions.ts'

export interface EditorProps extends EditingProps {
  /** The history record of the stored entry, used to show its author. */
  readonly current: Version | undefined
}

/** Edits an entry. After a concurrent change it shows both versions. */
export function Editor(props: EditorProps) {
  const { session, path } = props
  const editing = useEditing(props)
  const { text, base, isChanged, type, typed, unfinished, stocktakes, error, busy, discard } =
    editing
  const { entry, members } = editing.known
  const current = entry === props.entry ? props.current : undefined
  const mayWrite = usePermissions().may('write', path)
  const fault = useMemo(() => faultOf(text), [text])
  const [leaving, setLeaving] = useState(false)
  const area = useRef<HTMLTextAreaElement>(null)
  const form = useRef<HTMLFormElement>(null)
  const data = useMemo(() => entry && compact(entry.data), [entry])
  const { before, mine, resets, isOvertaken, theirs } = useMemo(
    () => standingOf({ base, entry, members }, fault === undefined ? text : undefined, stocktakes),
    [base, entry, members, text, stocktakes.length],
  )
  const keep = (json: string, seen = entry): void => {
    if (!mayWrite || !form.current!.reportValidity()) return
    // Where the user has chosen the other value, a second reset would drop the additions since.
    const kept = stocktakes.filter(
      (names) => fieldAt(compact(json), names) === fieldAt(compact(text), names),
    )
    void editing.save({ text: json, stocktakes: kept, seen })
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
      {editing.isSavedEarlier && (
        <p class="notice" role="status">
          Your earlier try was stored after all. What you changed since is not saved yet.
        </p>
      )}
      {!mayWrite && <p class="notice">You may no longer change this entry.</p>}
      {isOvertaken && (
        <Overtaken
          key={theirs ?? entry?.version}
          {...{ before, mine, resets, entry, current, busy, keep }}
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
    const isOvertaken = base?.version !== entry?.version
    return { before: base?.data, mine: text, resets: [], isOvertaken }
  }
  // A counter that is edited as JSON is reset too.
  const changed = listChangedCounters(members, compact(base.data), compact(text ?? base.data))
  const { contested, uncontested } = splitCounters(base, members, [...stocktakes, ...changed])
  const { before, mine } = withCurrentCounts(
    { before: base.data, theirs: entry.data, mine: text ?? base.data },
    uncontested,
    stocktakes,
  )
  const { differences } = compare(before, entry.data, before, { resets: contested })
  // An addition to a counter does not change this text, so the user's choices so far are kept.
  const theirs = JSON.stringify(differences.map((each) => [each.name, each.theirs]))
  return {
    before,
    mine: text === undefined ? undefined : mine,
    resets: contested,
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
