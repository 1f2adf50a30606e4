// The page's address: `#GROUP` is the open group, `#join=CODE` an invitation, and `?token=` a link from a mail.
import { useSyncExternalStore } from 'react'
import { account, findUser } from './session.ts'

/** Where the link for a forgotten password leads. */
export const RESET_PAGE = '/?reset=1'

const { token, reset, error } = Object.fromEntries(new URLSearchParams(location.search))
history.replaceState(null, '', `/${location.hash}`)

export const mailLink = { resetToken: reset ? token : undefined, hasExpired: !!error }

// A verification link has a token if it has dropped the password. That is saved until the user has a new password.
if (token && !reset) localStorage.passwordToken = token

export function forgetPasswordToken() {
  delete localStorage.passwordToken
  dispatchEvent(new Event('storage'))
}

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
  if (localStorage.invitation && state.status === 'signed-in')
    localStorage.invitee ??= state.user.id
  if (localStorage.invitee && localStorage.invitee !== findUser()?.id) forgetInvitation()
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

export const usePasswordToken = () =>
  useSyncExternalStore(subscribe, () => localStorage.getItem('passwordToken'))

export const useInvitation = () =>
  useSyncExternalStore(subscribe, () => localStorage.getItem('invitation'))
