import { ClientError, clientError, type Refusal } from '../error.ts'

export function refusalOf({
  code,
  status,
  message,
  refusal: { item, reason, issues },
}: ClientError): Refusal {
  return {
    code,
    status,
    message,
    ...(item !== undefined && { item }),
    ...(reason && { reason }),
    ...(issues && { issues }),
  }
}

/** The error of a transaction on a storage that has, or may have, passed to another token. The transaction has changed nothing. */
export class ReusedError extends ClientError {
  constructor() {
    super(clientError('USER_CHANGED').refusal)
  }
}

export function isReused(error: unknown): boolean {
  return error instanceof ReusedError
}

/** Wraps a failure of the storage in SKERRY_STORAGE_FAILED; a ClientError passes unchanged. */
export function storageError(error: unknown): ClientError {
  if (error instanceof ClientError) return error
  const why = error instanceof Error ? `${error.name}: ${error.message}` : String(error)
  const failure = clientError('STORAGE_FAILED', why, isFull(error))
  return new ClientError(refusalOf(failure), error)
}

/** True if a storage has failed for lack of room: by the quota of a browser, a full disk, or SQLite on a phone. */
export function isFull(error: unknown): boolean {
  if (error instanceof ClientError) return false
  const { name, code, message = error } = Object(error) as Record<string, unknown>
  const text = [name, code, message].map(String).join(' ')
  return /quota|ENOSPC|EDQUOT|(\b|_)full\b|no space|not enough space/i.test(text)
}
