import { ClientError, connect } from 'skerry/client'
import type { SkerryProvider } from 'skerry/yjs'
import { model } from './tasks.ts'

declare const APP_VERSION: string

export const client = connect(location.origin, {
  model,
  offline: 'board',
  appVersion: APP_VERSION,
  // The saved token lets the app start offline. The client renews it.
  token: () => localStorage.token ?? '',
  onToken: ({ token }) => (localStorage.token = token),
})

/** Tells the user of a failed call. A refused write or text edit stays on the device, and has a notice instead. */
export function report(error: Error) {
  if (!(error instanceof ClientError && (error.held ?? error.retried))) alert(error.message)
}

/** The open descriptions, with their paths. They must be saved before the user changes, or their task is deleted. */
export const openTexts = new Map<SkerryProvider, string>()

export async function closeText(provider: SkerryProvider) {
  await provider.destroy().catch(report)
  openTexts.delete(provider)
}

/** Closes the description at a path, or all. */
export async function closeTexts(only?: string) {
  for (const [provider, path] of openTexts) if (!only || path === only) await closeText(provider)
}

export async function signIn(name: string, password: string) {
  await closeTexts()
  await client.signIn({ name, password })
}

export async function signOut() {
  await closeTexts()
  // Let writes that are on their way arrive. The user decides on the rest.
  const timeout = new Promise((resolve) => setTimeout(resolve, 5000))
  if (client.sync.state.online) await Promise.any([client.sync.caughtUp(), timeout])
  // `setAside` counts the entries that the node has lost, as after a restore.
  const { pending, refused, setAside = 0 } = client.sync.state
  const unsent = pending + refused.length + setAside > 0
  if (unsent && !confirm('Some changes exist only on this device. Discard them?')) return
  await client.erase({ unsent })
  delete localStorage.token
  sessionStorage.clear()
  location.reload()
}

// A sign-out in another tab has closed this client too.
addEventListener(
  'storage',
  ({ key, newValue }) => key === 'token' && !newValue && location.reload(),
)
