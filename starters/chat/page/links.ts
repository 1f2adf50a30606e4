// The page's address: `#GROUP` is the open group, `#join=CODE` an invitation, and `?token=` a link from a mail.
import { useSyncExternalStore } from 'react'
import { account } from './session.ts'

export const mailLink = Object.fromEntries(new URLSearchParams(location.search))
history.replaceState(null, '', `/${location.hash}`)

/** The code is in the fragment, which browsers send to no server. */
export const inviteLink = (code: string) => `${location.origin}/#join=${code}`

/** An invitation is saved, since a newcomer returns from the verification mail in another tab. */
function saveInvitation() {
  if (!location.hash.startsWith('#join=')) return
  localStorage.invitation = location.hash.slice('#join='.length)
  delete localStorage.invitee
  history.replaceState(null, '', '/')
  bindInvitation()
}
saveInvitation()
addEventListener('hashchange', saveInvitation)

/** An invitation belongs to the first user who is signed in with it, and does not pass to the next. */
function bindInvitation() {
  const { state } = account
  const user = state.status === 'expired' ? state.formerUser : state.user
  if (localStorage.invitation && state.status === 'signed-in')
    localStorage.invitee ??= state.user.id
  if (localStorage.invitee && localStorage.invitee !== user?.id) forgetInvitation()
}
account.subscribe(bindInvitation)

export function forgetInvitation() {
  delete localStorage.invitation
  delete localStorage.invitee
  dispatchEvent(new Event('storage'))
}

function subscribe(changed: () => void) {
  const stop = new AbortController()
  for (const name of ['hashchange', 'storage']) addEventListener(name, changed, stop)
  return () => stop.abort()
}

export const useOpenGroup = () => useSyncExternalStore(subscribe, () => location.hash.slice(1))

export const useInvitation = () =>
  useSyncExternalStore(subscribe, () => localStorage.getItem('invitation'))
