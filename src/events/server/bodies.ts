import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { assertJson, jsonKind, oneLine, partsIn } from '../../core/json.ts'
import { BATCH_ITEM_MISTAKE } from '../../core/mistakes/events.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import type { KeyGenerator } from '../log/key.ts'
import type { Replica } from '../peers/transport.ts'
import { assertBatchLength, BATCH_EVENTS_MAX } from '../put/batch.ts'

/** An event of a batch, with its line number if the batch is NDJSON. */
export interface BatchEvent extends Replica {
  readonly line: number | undefined
}

/** Validates the JSON text of an event, and puts it on one line. */
export function readEvent(text: string): string {
  if (text === '') throw skerryError('JSON_INVALID', 'a body is expected')
  assertJson(text)
  return oneLine(text)
}

/** Reads a batch: a JSON array or NDJSON of `{"event":…}`, each with an optional `"key"`. */
export function readBatch(body: string, generateKey: KeyGenerator): BatchEvent[] {
  const isArray = jsonKind(body) === 'array'
  if (isArray) assertJson(body)
  const items: Item[] = []
  let count = 0
  for (const item of isArray ? elementsOf(body) : linesOf(body)) {
    // Count the items beyond the limit without keeping them.
    if (++count <= BATCH_EVENTS_MAX) items.push(item)
  }
  assertBatchLength(count)
  if (count === 0 && !isArray) {
    throw skerryError('JSON_INVALID', 'an array or lines of {"event":…} are expected')
  }
  const events: BatchEvent[] = []
  for (const [index, { text, line }] of items.entries()) {
    try {
      if (!isArray) assertJson(text)
      events.push({ line, ...readItem(text, generateKey) })
    } catch (error) {
      const place = isArray ? `index ${index}` : `line ${line}`
      throw skerryErrorFrom(error, 'EVENTS_BATCH_INVALID', place, messageOf(error))
    }
  }
  return events
}

/** Holds the JSON text of one array element or NDJSON line. */
interface Item {
  readonly text: string
  readonly line?: number
}

/** Yields the elements of a valid JSON array. */
function* elementsOf(json: string): Iterable<Item> {
  for (const [, text] of partsIn(json)) yield { text }
}

/** Yields the lines that are not blank. */
function* linesOf(body: string): Iterable<Item> {
  for (let at = 0, line = 1; at < body.length; line++) {
    const found = body.indexOf('\n', at)
    const end = found === -1 ? body.length : found
    const text = body.slice(at, end)
    if (text.trim() !== '') yield { text, line }
    at = end + 1
  }
}

function readItem(json: string, generateKey: KeyGenerator): Replica {
  if (jsonKind(json) !== 'object') throw skerryError('JSON_INVALID', 'an object is expected')
  let event: string | undefined
  let key = 'null'
  let hasOthers = false
  for (const [name, text] of partsIn(json)) {
    if (name === 'event') event = text
    else if (name === 'key') key = text
    else hasOthers = true
  }
  if (event === undefined) throw new Error('it has no "event"')
  if (key !== 'null' && jsonKind(key) !== 'string') throw new Error('its "key" is no text')
  if (hasOthers) refuseMistake(BATCH_ITEM_MISTAKE)
  return {
    key: (JSON.parse(key) as string | null) ?? generateKey(),
    text: oneLine(event),
  }
}
