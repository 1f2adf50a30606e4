// The page's address: `#GROUP` is the open group, `#join=CODE` an invitation, and `?token=` a link from a mail.
import { useSyncExternalStore } from 'react'

export const mailLink = Object.fromEntries(new URLSearchParams(location.search))
history.replaceState(null, '', `/${location.hash}`)

/** The code is in the fragment, which browsers send to no server. */
export const inviteLink = (code: string) => `${location.origin}/#join=${code}`

/** An invitation is saved, since a newcomer returns from the verification mail in another tab. */
function saveInvitation() {
  if (!location.hash.startsWith('#join=')) return
  localStorage.invitation = location.hash.slice('#join='.length)
  history.replaceState(null, '', '/')
}
saveInvitation()
addEventListener('hashchange', saveInvitation)

export function forgetInvitation() {
  delete localStorage.invitation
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
