/** The entry point of `skerry/better-auth`; the application provides `better-auth`. */
export { addAccounts } from './features/accounts/server/add.ts'
export { type GuestSignIn, moveGuest } from './features/accounts/server/move-guest.ts'
export type { AccountOptions, DeletionHook } from './features/accounts/server/options.ts'
