import { type Finding, summarized } from '../../core/fleet/findings.ts'
import type { NodeReport } from '../../core/fleet/report.ts'
import { EVERYTHING } from '../../core/path.ts'
import type { Principal } from './access.ts'
import { type ErrorCode, SkerryError, skerryError } from '../../core/errors.ts'
import { BatchError, ofItem } from '../../state/writes/batch.ts'
import { readableErrors } from '../../state/writes/guard.ts'
import type { WriteRequest } from '../../state/writes/writing.ts'

/** The text shown in place of a path that the caller may not read. */
const HIDDEN = '(hidden)'

/** Names of the JSON fields in a node's status that hold arrays of paths. */
const PATH_LISTS: ReadonlySet<string> = new Set(['damaged', 'named', 'paths'])

/** Fields of the node status with details about one entry. Only callers who may read that entry see them. */
const DETAILS: ReadonlySet<string> = new Set(['path', 'below', 'members', 'reason', 'why'])

/**
 * Replaces the paths that the caller may not read in a node's status, keeping counts and structure. Paths are
 * recognised by their JSON field names, so fields added by plug-ins are covered too.
 */
export function redactedStatus<T>(status: T, principal: Principal): T {
  if (principal.may('read', EVERYTHING)) return status
  const isHidden = (path: unknown) => typeof path === 'string' && !principal.may('read', path)
  const text = JSON.stringify(status, function (this: { path?: unknown }, name, value: unknown) {
    if (name === 'findings' && 'madeMs' in this) {
      const { id, findings } = this as NodeReport
      const shown = (one: Finding) => (one.paths?.some(isHidden) ? summarized(one, id) : one)
      return findings?.map(shown)
    }
    if (value !== undefined && DETAILS.has(name) && isHidden(this.path)) {
      return Array.isArray(value) ? value.map(() => HIDDEN) : HIDDEN
    }
    if (!PATH_LISTS.has(name) || !Array.isArray(value)) return value
    return value.map((path: unknown) => (isHidden(path) ? HIDDEN : path))
  })
  return JSON.parse(text) as T
}

/** Error codes of a failed patch that would leak the stored value to a caller without read access. */
const REVEALING: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  ...(['SKERRY_PATCH_INVALID', 'SKERRY_PATCH_TEST_FAILED', 'SKERRY_NOT_FOUND'] as const),
  ...(['SKERRY_DATA_TOO_LARGE', 'SKERRY_DATA_TOO_COMPLEX'] as const),
  ...(['SKERRY_SCHEMA_VIOLATED', 'SKERRY_FILTER_REFUSED', 'SKERRY_FIELD_RETIRED'] as const),
])

/** Redacts a write's error if the principal may not read the path, so that it reveals neither value nor existence. */
export function redactedError(
  principal: Principal,
  { op, path }: Pick<WriteRequest, 'op' | 'path'>,
  thrown: unknown,
): unknown {
  if (!(thrown instanceof SkerryError) || principal.may('read', path)) return thrown
  if (readableErrors.has(thrown)) return thrown
  if (thrown.code === 'SKERRY_PRECONDITION_FAILED') {
    return skerryError('PRECONDITION_FAILED', path, '…')
  }
  if (op !== 'patch' || !REVEALING.has(thrown.code)) return thrown
  return skerryError('PATCH_INVALID', 'it does not fit the stored data, which you may not read')
}

/** Redacts a batch's error if the principal may not read the path of the write that caused the error. */
export function redactedBatchError(
  principal: Principal,
  writes: readonly WriteRequest[],
  thrown: unknown,
): unknown {
  if (!(thrown instanceof BatchError)) return thrown
  const { item, cause } = thrown
  const shown = redactedError(principal, writes[item]!, cause)
  return shown === cause ? thrown : ofItem(item, shown)
}
