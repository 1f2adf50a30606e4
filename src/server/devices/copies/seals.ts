import { timestampOf } from '../../../core/entry.ts'
import type { Copy } from '../../../core/protocol/recovery-parser.ts'
import { type NodePosition, SEAL_STAMP } from '../../../core/protocol/recovery.ts'
import type { Trail } from '../../../store/decisions.ts'
import type { Decided } from '../../../store/store.ts'
import type { StoreKeys } from '../../recovery/keys.ts'

const MAX_SEALED_BYTES = 32 * 1024

/** Seals are padded to a power of two, and to at least this size, so that their length tells little of hidden effects. */
const MIN_SEALED_BYTES = 1024

type Row = [path: string, created: string, stamp: string, data: string | null]
type Content = [position: NodePosition, trail: Trail, rows: Row[]]

/** What the commit of a call has written. */
export interface OpenedSeal {
  readonly position: NodePosition
  /** It begins with the call's own decision. */
  readonly trail: Trail
  readonly copies: readonly Copy[]
}

/** Encrypts the versions that a call has written, for its device to keep. Returns undefined if they are too large. */
export function sealCall(
  keys: StoreKeys,
  { trail, entries }: Decided,
  { run, seq }: NodePosition,
): string | undefined {
  if (entries === undefined) return undefined
  const last = [...new Map(entries.map((entry) => [entry.path, entry])).values()]
  const characters = last.reduce(
    (sum, { path, data }) => sum + path.length + (data?.length ?? 0),
    0,
  )
  if (characters > MAX_SEALED_BYTES) return undefined
  const rows = last.map((entry): Row => [
    entry.path,
    `${entry.created}`,
    `${timestampOf(entry)}`,
    entry.data,
  ])
  const text = JSON.stringify([{ run, seq }, trail, rows] satisfies Content)
  const size = Math.max(MIN_SEALED_BYTES, 2 ** Math.ceil(Math.log2(Buffer.byteLength(text))))
  if (size > MAX_SEALED_BYTES) return undefined
  const padded = Buffer.alloc(size, ' ')
  padded.write(text)
  return keys.seal(padded)
}

export function isSeal({ stamp, data }: Copy): boolean {
  return stamp === BigInt(SEAL_STAMP) && data?.[0] === '"'
}

/** Returns undefined unless this store has the key of the seal. */
export function openSeal(keys: StoreKeys, seal: Copy): OpenedSeal | undefined {
  const plain = keys.open(JSON.parse(seal.data!) as string)
  if (plain === undefined) return undefined
  const [position, trail, rows] = JSON.parse(Buffer.from(plain).toString()) as Content
  const copies = rows.map(([path, created, stamp, data]): Copy => ({
    path,
    created: BigInt(created),
    stamp: BigInt(stamp),
    data,
    position,
    isCached: false,
    isUnverified: false,
    isRaw: false,
    editedUntil: undefined,
    wasReadable: false,
    lacks: '[]',
  }))
  return { position, trail, copies }
}
