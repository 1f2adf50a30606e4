import type { Allowance } from '../../../state/quota.ts'
import { RequestCharge } from '../../../state/writes/cost.ts'

/** The bytes that a file costs beside its content: a block of the disk, and its records. */
const FILE_BYTES = 4096

export type Pieces = AsyncIterable<Uint8Array>

/** Charges one piece of a resumable upload. An empty one only asks for the offset, and is free. */
export function chargedPiece<T>(
  allowance: Allowance | undefined,
  { at, bytes }: { readonly at: number; readonly bytes: Uint8Array },
  take: () => Promise<T>,
): Promise<T> {
  if (allowance === undefined || bytes.length === 0) return take()
  return allowance.spend({ fileBytes: bytes.length + (at === 0 ? FILE_BYTES : 0) }, take)
}

/** Charges the records that attach a file to paths. A file that is here already can be attached without any bytes. */
export async function chargedAttachments<T extends object>(
  allowance: Allowance | undefined,
  paths: readonly string[],
  take: () => Promise<T>,
): Promise<T> {
  const cost = { records: paths.length }
  const result = await (allowance?.spend(cost, take) ?? take())
  if ('complete' in result && !result.complete) allowance?.refund(cost)
  return result
}

/** Charges an upload that can't be resumed, piece by piece. A failed one leaves nothing, and is refunded. */
export async function chargedWhole<T>(
  allowance: Allowance | undefined,
  pieces: Pieces,
  take: (pieces: Pieces) => Promise<T>,
): Promise<T> {
  if (allowance === undefined) return take(pieces)
  const charge = new RequestCharge(allowance, { fileBytes: FILE_BYTES })
  async function* charged(admitting: Allowance): Pieces {
    let length = 0
    for await (const piece of pieces) {
      // A file's own record must not keep its first piece out.
      if (length > 0) admitting.admit({ fileBytes: piece.length })
      length += piece.length
      charge.raiseTo({ fileBytes: FILE_BYTES + length })
      yield piece
    }
  }
  try {
    return await take(charged(allowance))
  } catch (error) {
    charge.settle({})
    throw error
  }
}
