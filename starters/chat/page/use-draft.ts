import { useState } from 'react'
import { account, useSession } from './session.ts'

const PREFIX = 'draft '

/** The text that the user has yet to send. It outlasts a reload, as for an update, and the end of a session. */
export function useDraft(group: string) {
  const key = `${PREFIX}${useSession().user.id} ${group}`
  const [draft, setDraft] = useState(localStorage.getItem(key) ?? '')
  function save(text: string) {
    setDraft(text)
    if (text) localStorage.setItem(key, text)
    else localStorage.removeItem(key)
  }
  return [draft, save] as const
}

// A sign-out or the deletion of the account leaves no draft on the device.
account.subscribe(({ status }) => {
  if (status !== 'signed-out') return
  for (const key of Object.keys(localStorage))
    if (key.startsWith(PREFIX)) localStorage.removeItem(key)
})
