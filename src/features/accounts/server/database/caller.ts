import { AsyncLocalStorage } from 'node:async_hooks'
import { unescape } from 'node:querystring'
import type { BetterAuthPlugin, GenericEndpointContext } from 'better-auth'
import { createAuthMiddleware, getSessionFromCtx } from 'better-auth/api'

export interface Caller {
  readonly address: string
  /** Set for a POST with a session. */
  user?: string | undefined
}

const callers = new AsyncLocalStorage<Caller>()

/** Handles a request so that the database knows whose it is, which Better Auth does not tell its adapter. */
export function serveCaller<Result>(address: string, handle: () => Result): Result {
  return callers.run({ address }, handle)
}

/** Returns undefined outside a request, as when the app calls `auth.api` by itself. */
export function currentCaller(): Caller | undefined {
  return callers.getStore()
}

/** Finds the user of each request. It must follow the app's plugins, which may provide a session. */
export function callerPlugin(): BetterAuthPlugin {
  const handler = createAuthMiddleware(async (call) => {
    const caller = currentCaller()
    if (caller) caller.user ??= await findUser(call)
  })
  const matcher = ({ request }: { request?: Request | undefined }) => request?.method === 'POST'
  return { id: 'skerry-caller', hooks: { before: [{ matcher, handler }] } }
}

async function findUser(call: GenericEndpointContext): Promise<string | undefined> {
  // A copy, so that the route checks the session by its own rules, and no cookie changes.
  const copy = { ...call, query: {}, context: { ...call.context }, responseHeaders: new Headers() }
  const session = await getSessionFromCtx(copy, { disableRefresh: true })
  if (session) return session.user.id
  // The plugin `bearer` makes its header a cookie only after all hooks.
  const [, token] =
    /^bearer\s+([^.]+)/i.exec(unescape(call.headers?.get('authorization') ?? '')) ?? []
  return token && (await call.context.internalAdapter.findSession(token))?.user.id
}
