import { skerryError } from '../../../core/errors.ts'
import { assertWritable, pathFault } from '../../../core/path.ts'
import { assertMay, type Principal } from '../../../server/access/access.ts'
import type { Rules } from '../../../state/rules/rules.ts'

// A room has the permissions of the entries below its path. It has no entries for filters, schemas or conditional
// permissions to test, so it is refused wherever one of those would decide.

/** Throws unless the principal may see who is in the room at `path`. */
export function assertMaySee(principal: Principal, path: string, rules: Rules): void {
  const fault = pathFault(path)
  if (fault) throw skerryError('PATH_INVALID', path, fault)
  assertWritable(path)
  const glob = `${path}/*`
  assertMay(principal, 'read', glob)
  rules.assertOpen(glob, 'read')
  if (rules.mayApplyToRoom(['read', 'readList', 'beforeRead'], glob))
    throw skerryError('PRESENCE_FILTERED', glob)
}

/** Throws unless the principal may be seen there. One whose name is no path segment needs all of `path/*`. */
export function assertMayAppear(principal: Principal, path: string, rules: Rules): void {
  const { name, authenticated } = principal
  const isSegment = authenticated && !name.includes('/') && !pathFault(name)
  const own = `${path}/${isSegment ? name : '*'}`
  assertMay(principal, 'write', own)
  rules.assertOpen(own, 'write')
  if (rules.mayApplyToRoom(['write', 'schema'], own)) throw skerryError('PRESENCE_FILTERED', own)
}
