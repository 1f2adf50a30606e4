import { useEffect, useRef, useState } from 'preact/hooks'
import { usePermissions } from '../permissions.ts'
import type { Unfinished } from './unfinished.ts'
import type { VersionedEntry } from './watched.ts'

/** Text that was typed and is not saved yet. */
export interface Draft {
  readonly text: string
  /** The entry when the edit began; null if the path was empty. */
  readonly base: VersionedEntry | null
  /** What was typed into the form, but has not reached `text`. */
  readonly unfinished: readonly Unfinished[]
  /** The numbers that were typed into the form. For a counter, typing a number resets it. */
  readonly typed?: readonly (readonly string[])[]
}

/** A save whose answer has not arrived, so that it may be stored or not. */
export interface SentEdit {
  readonly key: string
  /** The draft's text when it was sent. */
  readonly text: string
  /** The latest version of the entry that is known to lack it. */
  readonly over: VersionedEntry | null
}

export interface EditDraft extends Draft {
  /** The counters of the entry when the edit began. */
  readonly counters?: readonly (readonly string[])[]
  readonly sent?: SentEdit | undefined
}

/** The draft of an entry that is yet to be created. */
export interface NewDraft extends Draft {
  readonly path: string
  /** The idempotency key and the index of a push. All tries share it, so that none stores the entry twice. */
  readonly id?: string | undefined
}

export const NEW_ENTRY = ''

/** The unsaved edits of one user, by path. */
class Drafts {
  readonly #byPath = new Map<string, Draft>()
  readonly #listeners = new Set<() => void>()

  get paths(): string[] {
    return [...this.#byPath.keys()]
  }

  get(path: string): Draft | undefined {
    return this.#byPath.get(path)
  }

  /** Stores the draft of a path, or removes it if `draft` is undefined. */
  keep(path: string, draft: Draft | undefined): void {
    const count = this.#byPath.size
    if (draft === undefined) this.#byPath.delete(path)
    else this.#byPath.set(path, draft)
    if (this.#byPath.size !== count) for (const listener of this.#listeners) listener()
  }

  /** Discards all drafts after a confirmation. Returns false if the user keeps them. */
  discardAll(): boolean {
    const { paths } = this
    // Uses the browser's dialog, as the page is about to be replaced.
    if (paths.length > 0 && !confirm('What you typed and did not save will be lost.')) return false
    for (const path of paths) this.keep(path, undefined)
    return true
  }

  /** Calls `listener` when the paths change. Returns a function that ends this. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }
}

/** Drafts last until the page is closed, so a user whose session has ended finds them after the next sign-in. */
const byUser = new Map<string | undefined, Drafts>()

/** Returns the drafts of the current user. */
export function useDrafts(): Drafts {
  const user = usePermissions().answer?.name
  if (!byUser.has(user)) byUser.set(user, new Drafts())
  return byUser.get(user)!
}

export function useDraftPaths(): readonly string[] {
  const drafts = useDrafts()
  const [paths, setPaths] = useState(drafts.paths)
  useEffect(() => {
    setPaths(drafts.paths)
    return drafts.listen(() => setPaths(drafts.paths))
  }, [drafts])
  return paths
}

/**
 * Holds the state of an editor, and keeps it as the draft of a path while there is something to lose.
 * @param begin creates the state if the path has no draft
 * @param isEdited true if the state differs from what is stored
 */
export function useDraft<T extends Draft>(
  path: string,
  begin: () => T,
  isEdited: (draft: T) => boolean,
) {
  const drafts = useDrafts()
  const [draft, setDraft] = useState(() => (drafts.get(path) as T | undefined) ?? begin())
  const hasChanges = (one: T): boolean => one.unfinished.length > 0 || isEdited(one)
  // One key press may make several changes.
  const latest = useRef(draft)
  const isDropped = useRef(false)
  const change = (changes: Partial<T>): void => {
    // A request may end after the user has discarded the draft.
    if (isDropped.current) return
    const next = { ...latest.current, ...changes }
    latest.current = next
    setDraft(next)
    drafts.keep(path, hasChanges(next) ? next : undefined)
  }
  const drop = (): void => {
    isDropped.current = true
    drafts.keep(path, undefined)
  }
  return { draft, latest, isChanged: hasChanges(draft), change, drop }
}

addEventListener('beforeunload', (event) => {
  if ([...byUser.values()].some(({ paths }) => paths.length > 0)) event.preventDefault()
})
