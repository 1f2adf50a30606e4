import { useEffect, useState } from 'preact/hooks'
import type { VersionedEntry } from './watched.ts'

/** Text that was typed and is not saved yet. */
export interface Draft {
  readonly text: string
  /** The entry when the edit began; null if the path was empty. */
  readonly base: VersionedEntry | null
  readonly path?: string
  /** The numbers that were typed into the form. For a counter, typing a number resets it. */
  readonly typed?: readonly (readonly string[])[]
}

export const NEW_ENTRY = ''

/** Unsaved edits by path. They last until the page is closed. */
const drafts = new Map<string, Draft>()
const listeners = new Set<() => void>()

export function draftOf(path: string): Draft | undefined {
  return drafts.get(path)
}

/** Stores the draft of a path, or removes it if `draft` is undefined. */
export function keepDraft(path: string, draft: Draft | undefined): void {
  const count = drafts.size
  if (draft === undefined) drafts.delete(path)
  else drafts.set(path, draft)
  if (drafts.size !== count) for (const listener of listeners) listener()
}

/** Discards all drafts after a confirmation. Returns false if the user keeps them. */
export function dropDrafts(): boolean {
  // Uses the browser's dialog, as the page is about to be replaced.
  if (drafts.size > 0 && !confirm('What you typed and did not save will be lost.')) return false
  for (const path of drafts.keys()) keepDraft(path, undefined)
  return true
}

export function useDrafts(): readonly string[] {
  const [paths, setPaths] = useState(() => [...drafts.keys()])
  useEffect(() => {
    const changed = (): void => setPaths([...drafts.keys()])
    changed()
    listeners.add(changed)
    return () => void listeners.delete(changed)
  }, [])
  return paths
}

addEventListener('beforeunload', (event) => {
  if (drafts.size > 0) event.preventDefault()
})
