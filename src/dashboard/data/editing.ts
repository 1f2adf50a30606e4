import { useEffect, useMemo, useState } from 'preact/hooks'
import { indented } from '../json.ts'
import { useLoaded } from '../poll.ts'
import { isTransient, type RequestError, requestErrorOf, type Session } from '../session.ts'
import { type EditDraft, type SentEdit, useDraft } from './drafts.ts'
import { type EntryFields, withReplacedCounters } from './fields.ts'
import { includesNames } from './merge.ts'
import { createId, type Edit, saveEdit, wasSaved } from './saving.ts'
import { UnfinishedInputs } from './unfinished.ts'
import { entryAt, type VersionedEntry } from './watched.ts'

export interface EditingProps {
  readonly session: Session
  readonly path: string
  /** The stored entry, which may change during the edit. */
  readonly entry: VersionedEntry | null
  readonly members: EntryFields
  readonly reload: () => void
  readonly done: () => void
}

/** Holds the draft of an entry, and saves it. */
export function useEditing(props: EditingProps) {
  const { session, path, entry, reload, done } = props
  const listed = props.members.counts.map(({ names }) => names)
  const stocktakesIn = ({ typed = [], counters = [] }: EditDraft) =>
    typed.filter((names) => includesNames([...listed, ...counters], names))
  const { draft, latest, isChanged, change, drop } = useDraft<EditDraft>(
    path,
    () => ({ text: textOf(entry), base: entry, unfinished: [], counters: listed }),
    (edited) => edited.text !== textOf(edited.base) || stocktakesIn(edited).length > 0,
  )
  const { text, base, sent, counters = [] } = draft
  const members = useMemo(
    () => withReplacedCounters(props.members, counters, entry),
    [props.members, draft.counters, entry],
  )
  const [error, setError] = useState<RequestError>()
  const [isSavedEarlier, setSavedEarlier] = useState(false)
  /** What the node had when the running save began. */
  const [saving, setSaving] = useState<Pick<EditingProps, 'entry' | 'members'>>()
  // A newer version may be the user's own save, and must not be shown as somebody else's.
  const known = saving ?? { entry: sent ? sent.over : entry, members }
  const typed = (names: readonly string[]): void => {
    const { typed: all = [] } = draft
    if (!includesNames(all, names)) change({ typed: [...all, names] })
  }
  const discard = (): void => {
    drop()
    done()
  }

  /** Ends the edit after a save that was stored after all, or goes on from that save if more was typed since. */
  const continueFrom = (saved: SentEdit, stored: VersionedEntry | null): void => {
    const { text, unfinished } = latest.current
    if (text === saved.text && unfinished.length === 0) return discard()
    // No version has exactly this text, so the editor compares it with the stored one.
    const base = stored && { ...stored, data: saved.text, version: saved.key }
    change({ base, typed: [], sent: undefined })
    setError(undefined)
    setSavedEarlier(true)
  }

  const isInQuestion = sent !== undefined && !saving && sent.over?.version !== entry?.version
  const { value: answer } = useLoaded(
    async () =>
      isInQuestion ? { sent, entry, isSaved: await wasSaved(session, path, sent.key) } : undefined,
    // Each new version would drop the answer, so a busy entry would never get one.
    [isInQuestion, sent],
  )
  useEffect(() => {
    if (answer === undefined || answer.sent !== latest.current.sent) return
    if (answer.isSaved) continueFrom(answer.sent, entry)
    else change({ sent: { ...answer.sent, over: answer.entry } })
  }, [answer])

  const send = async (edit: Omit<Edit, 'key' | 'counters'>): Promise<void> => {
    const key = createId()
    try {
      await saveEdit(session, path, { ...edit, key, counters }, known.entry)
    } catch (thrown) {
      if (isTransient(requestErrorOf(thrown))) change({ sent: { key, text, over: known.entry } })
      else if (sent) change({ sent: undefined })
      throw thrown
    }
    discard()
  }
  const save = async (edit: Omit<Edit, 'key' | 'counters'>): Promise<void> => {
    if (saving) return
    setSaving(known)
    setError(undefined)
    setSavedEarlier(false)
    try {
      if (sent && (await wasSaved(session, path, sent.key)))
        continueFrom(sent, await entryAt(session, path))
      else await send(edit)
    } catch (thrown) {
      setError(requestErrorOf(thrown))
    } finally {
      // Without a socket, nothing else would bring the change that was in the way.
      reload()
      setSaving(undefined)
    }
  }
  return {
    ...{ text, base, known, isChanged, isSavedEarlier, error, typed, save, discard },
    type: (text: string): void => change({ text }),
    unfinished: new UnfinishedInputs(draft.unfinished, (all) => change({ unfinished: all })),
    stocktakes: stocktakesIn(draft),
    busy: saving !== undefined,
  }
}

/** Caches each entry's indented JSON, since the editor compares its text with that JSON at every key press. */
const texts = new WeakMap<VersionedEntry, string>()

function textOf(entry: VersionedEntry | null): string {
  if (entry === null) return '{}'
  const text = texts.get(entry) ?? indented(entry.data).text
  texts.set(entry, text)
  return text
}
