import { sessionToken } from '../core/session.ts'
import type { Tokens } from './dial.ts'
import type { SignedIn } from './sign-in.ts'

/**
 * What a `token` function returns if its user is still signed in, but there is no network to get their token. An offline
 * client then opens the data of the user who was there last, unless they have signed out.
 * @example token: async () => (await provider.getToken()) ?? (provider.hasSession ? SAME_USER : '')
 */
export const SAME_USER: unique symbol = /* @__PURE__ */ Symbol.for('skerry.sameUser')

/** An `onToken` may save without returning its promise, so the client looks for the token again after these pauses. */
const FIRST_SAVE_CHECK_MS = 250
const LAST_SAVE_CHECK_MS = 16_000

export interface TokenSource {
  readonly urls: readonly string[]
  /**
   * Gives undefined for {@link SAME_USER}.
   * @param isRefresh true if the app has said that its token has changed
   */
  readonly tokens: (isRefresh?: boolean) => Tokens | Promise<Tokens | undefined>
  /** Hands the app a new token of the node with this live socket. May return a promise of its save. */
  readonly onToken: (signedIn: SignedIn, url: string) => unknown
  /** True if the app has both `onToken` and a token function, so that its tabs may share a saved token. */
  readonly savesTokens?: boolean
  readonly hasTokenFunction?: boolean
}

/**
 * Puts the tokens of a sign-in in the place of the app's. Once the app has saved one, they count only while it still
 * has one. Otherwise the next renewal would undo a sign-out, or another user's sign-in, in another tab.
 */
export function afterSignIn<Source extends TokenSource>(
  app: Source,
  own: Tokens,
  setTimer: (delayMs: number, run: () => void) => void,
): Source {
  let isSaved = false
  let isOverdue = false
  const isOwnAt = (given: Tokens, url: string): boolean =>
    sessionToken(given(url))?.session === sessionToken(own(url))?.session
  const areOwn = (given: Tokens | undefined): boolean =>
    given !== undefined && app.urls.some((url) => isOwnAt(given, url))
  const tokens = async (isRefresh = false): Promise<Tokens | undefined> => {
    if (isRefresh && app.hasTokenFunction) isSaved = true
    if (!isSaved && isOverdue) await checkSave(Infinity)
    if (!isSaved) return own
    const given = await app.tokens()
    if (!given || !areOwn(given)) return given
    // The saved token may have been renewed by another tab, but an app that saves just one lacks those of other nodes.
    return (url) => (isOwnAt(given, url) ? given : own)(url)
  }
  const checkSave = async (pauseMs: number): Promise<void> => {
    try {
      if (areOwn(await app.tokens())) isSaved = true
    } catch {
      // The token function does not supply this sign-in, so the client keeps its own tokens.
    }
    isOverdue = pauseMs > LAST_SAVE_CHECK_MS
    if (!isSaved && !isOverdue) setTimer(pauseMs, () => void checkSave(pauseMs * 2))
  }
  const onToken = async (signedIn: SignedIn, url: string): Promise<void> => {
    const isUnsaved = app.savesTokens && !isSaved
    // The token may have been saved and removed between two checks, so saving a renewed one could undo a sign-out.
    if (isUnsaved && signedIn.token !== own(url)) return
    await app.onToken(signedIn, url)
    if (isUnsaved) await checkSave(FIRST_SAVE_CHECK_MS)
  }
  return { ...app, tokens, onToken }
}
