import { SkerryError } from '../../core/errors.ts'
import type { Write } from '../../store/store.ts'

/** The most writes of one batch. */
export const MAX_BATCH_WRITES = 1000

/** The error of the write that failed a batch. Nothing of the batch was written. */
export class BatchError extends SkerryError {
  /** The index of that write, from 0. */
  readonly item: number

  constructor(item: number, { code, status, message }: SkerryError, cause: unknown) {
    super(code, status, `write ${item} of the batch: ${message}`, cause)
    this.item = item
  }
}

/** Attributes an error to a write of a batch. */
export function ofItem(item: number, error: unknown): unknown {
  return error instanceof SkerryError ? new BatchError(item, error, error) : error
}

/** The decision of a delete without a condition. It never throws, so the many deletes of a glob need no wrappers. */
export const DELETE = (): null => null

/** Wraps a write so that errors of `decide` carry the item's index. */
export function itemWrite(item: number, write: Write): Write {
  if (write.decide === DELETE) return write
  const decide: Write['decide'] = (...seen) => {
    try {
      return write.decide(...seen)
    } catch (error) {
      throw ofItem(item, error)
    }
  }
  return { ...write, decide }
}
