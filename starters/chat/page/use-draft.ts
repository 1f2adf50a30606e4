import { useState } from 'react'
import { account, findUser, useSession } from './session.ts'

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

// A sign-out or the deletion of an account erases that user's drafts. Those of a user whose session has ended stay.
let lastUser = findUser()
account.subscribe((state) => {
  if (state.status === 'signed-out' && lastUser)
    for (const key of Object.keys(localStorage))
      if (key.startsWith(`${PREFIX}${lastUser.id} `)) localStorage.removeItem(key)
  lastUser = findUser()
})
