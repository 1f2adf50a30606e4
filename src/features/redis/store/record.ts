import type { StoredVersion } from '../../../store/stored-version.ts'
import { unpackStored } from '../../../store/layout.ts'

// A record in Redis is a sequence number, a space, and the MessagePack of `packStored`.

export function parseStored(record: Buffer): StoredVersion {
  return Object.assign(unpackStored(record.subarray(record.indexOf(' ') + 1)), {
    seq: seqOf(record),
  })
}

export function seqOf(record: Buffer): number {
  return Number(record.toString('latin1', 0, record.indexOf(' ')))
}
