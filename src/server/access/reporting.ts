import { skerryError } from '../../core/errors.ts'
import { assertMay, EVERYONE, type Principal } from './access.ts'

/** Checks the right to report on a setting: `read` on its path, and a token if the node has any. */
export function assertMayReport(principal: Principal, path: string): void {
  assertMay(principal, 'read', path)
  if (!principal.authenticated && principal !== EVERYONE) {
    throw skerryError('UNAUTHENTICATED', 'a report on a setting needs a token')
  }
}
