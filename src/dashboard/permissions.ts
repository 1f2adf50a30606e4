import { createContext } from 'preact'
import { useContext, useMemo } from 'preact/hooks'
import { reasonIn } from '../core/error-reasons.ts'
import { covers, EVERYTHING } from '../core/path.ts'
import { usePolled } from './poll.ts'
import { type RequestError, requestErrorOf, type Session } from './session.ts'

/** Interval between polls of the permissions. Roles change rarely, and each poll counts against a rate limit. */
const POLL_MS = 5000

export type Verb = 'read' | 'write' | 'delete' | 'monitor' | 'admin'

/** The answer of `GET /?api=rights`. */
export interface PermissionsAnswer {
  readonly name: string
  /** A user's name, if it differs from their id in `name`. */
  readonly userName?: string
  /** The paths and globs on which each verb, such as `read`, is granted. */
  readonly rights: Readonly<Record<Verb, readonly string[]>>
  /** The token's expiry in milliseconds since the epoch; absent without a token, or if it never expires. */
  readonly expiresMs?: number
}

/** The permissions of the visitor. The page hides actions that the node would refuse. */
export class CallerPermissions {
  readonly answer: PermissionsAnswer | undefined

  /** @param answer the user's permissions as reported by the node; if undefined, the dashboard offers every action */
  constructor(answer?: PermissionsAnswer) {
    this.answer = answer
  }

  may(verb: Verb, pattern = EVERYTHING): boolean {
    if (this.answer === undefined) return true
    return this.answer.rights[verb].some((path) => covers(path, pattern))
  }

  mayAny(verb: Verb): boolean {
    return this.answer === undefined || this.answer.rights[verb].length > 0
  }
}

/**
 * Keeps the visitor's permissions current.
 * @returns also the `refusal`: why the node wants another token, or `none` if the permissions allow no view
 */
export function usePolledPermissions(session: Session) {
  const load = useMemo(() => permissionsLoader(session), [session])
  const { value, error } = usePolled(load, POLL_MS)
  const permissions = useMemo(() => new CallerPermissions(value), [JSON.stringify(value)])
  const isNone = !permissions.mayAny('read') && !permissions.mayAny('monitor')
  const refusal =
    error?.status === 401 ? (reasonIn(error) ?? 'invalid') : isNone ? 'none' : undefined
  return { permissions, refusal }
}

/** Returns a function that loads the permissions. It sends no token again that the node has refused. */
function permissionsLoader(session: Session): () => Promise<PermissionsAnswer> {
  let refused: RequestError | undefined
  const ask = () => session.json<PermissionsAnswer>('?api=rights')
  const askAgainIfChanged = (error: RequestError) => {
    if (reasonIn(error) !== 'permissions-changed') throw error
    return ask()
  }
  return async () => {
    if (refused) throw refused
    try {
      return await ask().catch(askAgainIfChanged)
    } catch (thrown) {
      const error = requestErrorOf(thrown)
      if (error.status === 401) refused = error
      throw error
    }
  }
}

export const PermissionsContext = createContext(new CallerPermissions())

export function usePermissions(): CallerPermissions {
  return useContext(PermissionsContext)
}
