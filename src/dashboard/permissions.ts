import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { covers, EVERYTHING } from '../core/path.ts'
import { Session } from './session.ts'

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
 * Loads the visitor's permissions.
 * @throws RequestError with status 401 if the token is missing or refused
 */
export function permissionsOf(session: Session): Promise<PermissionsAnswer> {
  // Uses a separate session, so that a refusal does not make the page ask for the permissions again.
  return new Session(session.token, () => undefined).json<PermissionsAnswer>('?api=rights')
}

export const PermissionsContext = createContext(new CallerPermissions())

export function usePermissions(): CallerPermissions {
  return useContext(PermissionsContext)
}
