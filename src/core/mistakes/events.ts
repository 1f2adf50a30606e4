import { lossIn } from '../value.ts'

/** Finds a value that an event loses as JSON. `JSON.stringify` must accept the event. */
export function eventMistake(event: unknown): string | undefined {
  const loss = lossIn(event)
  if (loss === undefined) return undefined
  return `an event loses a value that ${loss}; convert it to plain JSON first`
}

/** The mistake of an item of a batch that has fields besides `event` and `key`. */
export const BATCH_ITEM_MISTAKE =
  'a batch of events stores only "event" and "key" of each item; wrap the whole record: {"event":{…}}'
