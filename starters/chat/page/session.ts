import { createAuthClient } from 'better-auth/client'
import { organizationClient } from 'better-auth/client/plugins'
import { createContext, use } from 'react'
import { type AccountUser, followAccount } from 'skerry/account'
import { ClientError, connect } from 'skerry/client'
import { type Client, model } from './messages.ts'

declare const APP_VERSION: string

/** Signs up and in, and manages the members of groups. Its calls need a connection. */
export const auth = createAuthClient({ basePath: '/_skerry/auth', plugins: [organizationClient()] })

/** Makes a client for the signed-in user, and erases their data at a sign-out or a deletion. */
export const account = followAccount(auth, (token) =>
  connect('/', { model, offline: 'chat', token, appVersion: APP_VERSION }),
)

/** Returns the user of this device, also after their session has ended. */
export function findUser(): AccountUser | undefined {
  const { state } = account
  return state.status === 'expired' ? state.formerUser : state.user
}

export const Session = createContext<{ user: AccountUser; client: Client } | null>(null)

export const useSession = () => use(Session)!

type Answer<Data> = { data: Data | null; error: { message?: string; code?: string } | null }

/** Resolves to the data of a call of `auth`, or fails with a message for the user. */
export async function ask<Data>(call: Promise<Answer<Data>>): Promise<Data> {
  const unreached = 'The server is out of reach. Try again when you are online.'
  const { data, error } = await call.catch((cause) => Promise.reject(Error(unreached, { cause })))
  if (!error) return data!
  // Better Auth calls a group an organization.
  const message = error.message?.replace('organization', 'group').replace('Organization', 'Group')
  throw new Error(message || unreached, { cause: error.code })
}

/** A refused write is held on the device, and has a notice. */
export const isHeld = (error: Error) => error instanceof ClientError && error.held

/** Tells the user of a failed call. */
export function report(error: Error) {
  if (!isHeld(error)) alert(error.message)
}
