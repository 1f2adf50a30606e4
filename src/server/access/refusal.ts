import { type ErrorCode, SkerryError, skerryError } from '../../core/errors.ts'
import { BatchError, ofItem } from '../../state/writes/batch.ts'
import type { WriteRequest } from '../../state/writes/writing.ts'
import type { Principal } from './access.ts'

/** Errors of a patch that reveal something about the stored value. */
const REVEALING: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  ...(['SKERRY_PATCH_INVALID', 'SKERRY_PATCH_TEST_FAILED', 'SKERRY_NOT_FOUND'] as const),
  ...(['SKERRY_DATA_TOO_LARGE', 'SKERRY_DATA_TOO_COMPLEX'] as const),
  ...(['SKERRY_SCHEMA_VIOLATED', 'SKERRY_FILTER_REFUSED'] as const),
])

/** Redacts a write's error if the principal may not read the path, so that it reveals neither value nor existence. */
export function redactedError(
  principal: Principal,
  { op, path }: Pick<WriteRequest, 'op' | 'path'>,
  thrown: unknown,
): unknown {
  if (!(thrown instanceof SkerryError) || principal.may('read', path)) return thrown
  if (thrown.code === 'SKERRY_PRECONDITION_FAILED') {
    return skerryError('PRECONDITION_FAILED', path, '…')
  }
  if (op !== 'patch' || !REVEALING.has(thrown.code)) return thrown
  return skerryError('PATCH_INVALID', 'it does not fit what is there, which you may not read')
}

/** Like {@link redactedError}, for the failed write of a batch. */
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
