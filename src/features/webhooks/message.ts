import { type Entry, timestampOf } from '../../core/entry.ts'
import { nsToMs } from '../../core/env.ts'
import { pathJson } from '../../core/path.ts'
import type { Message } from '../../core/receiver.ts'
import type { TextChange } from '../../state/feed/feed.ts'

/** Resolves once the receiver has acknowledged the message. */
export type Send = (message: Message, signal: AbortSignal) => Promise<void>

/** Formats a change as Standard Webhooks recommends. Its data is not parsed, which would round large numbers. */
export function messageFor({ entry, isDeferred }: TextChange, id: string): Message {
  const type = entry.data === null ? 'entry.deleted' : 'entry.updated'
  // oxlint-disable-next-line no-restricted-globals -- formats a given time, and reads no clock
  const timestamp = new Date(writtenMs(entry)).toISOString()
  const fields = [`"path":${pathJson(entry.path)}`]
  if (entry.data !== null) fields.push(`"data":${entry.data}`)
  if (isDeferred) fields.push('"deferred":true')
  return {
    id,
    body: `{"type":"${type}","timestamp":"${timestamp}","data":{${fields.join()}}}`,
  }
}

export function writtenMs(entry: Entry): number {
  return nsToMs(timestampOf(entry))
}
