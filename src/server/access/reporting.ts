import { skerryError } from '../../core/errors.ts'
import { assertMay, EVERYONE, type Principal } from './access.ts'

/** Programs report on the settings that they may read. Visitors of public data have no say. */
export function assertMayReport(principal: Principal, path: string): void {
  assertMay(principal, 'read', path)
  if (!principal.authenticated && principal !== EVERYONE) {
    throw skerryError('UNAUTHENTICATED', 'a report on a setting needs a token')
  }
}
