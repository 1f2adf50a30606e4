import type { Mistake } from '../strictness.ts'
import { lossIn } from '../value.ts'

/** Finds a value that an event loses as JSON. `JSON.stringify` must accept the event. */
export function eventMistake(event: unknown): Mistake | undefined {
  const loss = lossIn(event)
  if (loss === undefined) return undefined
  return { message: `an event loses a value that ${loss}; convert it to plain JSON first` }
}

/**
 * Describes an item of a batch that has fields besides `event` and `key`.
 * @param isText true if the event is a string, and so is probably the type of the record around it
 */
export function batchItemMistake(isText: boolean, hasKey: boolean): Mistake {
  return {
    message:
      'a batch of events stores only "event" and "key" of each item; wrap the whole record: {"event":{…}}',
    // A sender that makes keys knows the format, and may keep its own fields beside a line of text.
    isCertain: isText && !hasKey,
  }
}
