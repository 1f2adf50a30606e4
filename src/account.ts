/** The entry point of `skerry/account`: the page's side of `skerry/better-auth`. */
export {
  type Account,
  type AccountState,
  type AccountUser,
  followAccount,
  type SignOutRisk,
} from './features/accounts/client/account.ts'
