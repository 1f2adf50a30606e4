import { useState } from 'react'
import { useSync } from 'skerry/react'
import { client } from './session.ts'

/** The text that the user is typing into an input, if any. It outlasts a reload of the tab. */
export function useDraft(input: string) {
  const key = `draft ${useSync(client).principal} ${input}`
  const [draft, setDraft] = useState(sessionStorage.getItem(key))
  function save(text: string | null) {
    setDraft(text)
    if (text === null) sessionStorage.removeItem(key)
    else sessionStorage.setItem(key, text)
  }
  return [draft, save] as const
}
