import type { FastifyInstance } from 'fastify'
import { messageOf, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import {
  assertJson,
  findingEnd,
  jsonKind,
  nameIn,
  nextPart,
  skipSpace,
  stringEnd,
  valueStart,
} from '../../../core/json.ts'
import { scanningJson } from '../../../core/json-scan.ts'
import { atOnce, STEP_CHARACTERS, type Steps } from '../../../core/turns.ts'
import type { KeyGenerator } from '../log/key.ts'
import type { Replica } from '../peers/transport.ts'
import { assertBatchLength, BATCH_EVENTS_MAX } from '../put/batch.ts'

/** An event of a batch, with its line number if the batch is NDJSON. */
export interface BatchEvent extends Replica {
  readonly line: number | undefined
}

/** Reads a request body in time slices. In an application's own Fastify, which has no `capacity`, reads it at once. */
export async function readInTurns<T>(
  app: FastifyInstance,
  body: string | undefined,
  reading: (body: string) => Steps<T>,
): Promise<T> {
  const steps = reading(body ?? '')
  return app.hasDecorator('capacity') ? app.capacity.run(body?.length ?? 0, steps) : atOnce(steps)
}

/** Validates the JSON text of an event, and puts it on one line. */
export function* readingEvent(text: string): Steps<string> {
  if (text === '') throw skerryError('JSON_INVALID', 'a body is expected')
  yield* checking(text)
  return yield* joiningLines(text)
}

/** Reads a batch: a JSON array or NDJSON of `{"event":…}`, each with an optional `"key"`. */
export function* readingBatch(body: string, generateKey: KeyGenerator): Steps<BatchEvent[]> {
  const isArray = jsonKind(body) === 'array'
  if (isArray) yield* checking(body)
  const items: Item[] = []
  let count = 0
  for (const item of isArray ? partsOf(body) : linesOf(body)) {
    // Count the items beyond the limit without keeping them.
    if (item !== undefined && ++count <= BATCH_EVENTS_MAX) items.push(item)
    if (item === undefined || count % 256 === 0) yield
  }
  assertBatchLength(count)
  if (count === 0 && !isArray) {
    throw skerryError('JSON_INVALID', 'an array or lines of {"event":…} are expected')
  }
  const events: BatchEvent[] = []
  for (const [index, { text, line }] of items.entries()) {
    try {
      if (!isArray) yield* checking(text)
      events.push({ line, ...(yield* readingItem(text, generateKey)) })
    } catch (error) {
      const place = isArray ? `index ${index}` : `line ${line}`
      throw skerryErrorFrom(error, 'EVENTS_BATCH_INVALID', place, messageOf(error))
    }
  }
  return events
}

/** Holds the JSON text of one array element, NDJSON line or object member. */
interface Item {
  readonly text: string
  readonly line?: number
  readonly name?: string | undefined
}

/** Splits a valid JSON array or object into its parts. Yields undefined inside a long part, to let the caller pause. */
function* partsOf(json: string): Iterable<Item | undefined> {
  const open = skipSpace(json, 0)
  for (let at = skipSpace(json, open + 1); json[at] !== ']' && json[at] !== '}';) {
    const nameEnd = json[open] === '{' ? stringEnd(json, at) : undefined
    const start = nameEnd === undefined ? at : valueStart(json, nameEnd)
    const end = yield* findingEnd(json, start) as Generator<undefined, number>
    const name = nameEnd === undefined ? undefined : nameIn(json, at, nameEnd)
    yield { text: json.slice(start, end), name }
    at = nextPart(json, end)
  }
}

/** Yields the lines that are not blank. Yields undefined now and then, so that many blank lines allow a pause. */
function* linesOf(body: string): Iterable<Item | undefined> {
  for (let at = 0, line = 1; at < body.length; line++) {
    const found = body.indexOf('\n', at)
    const end = found === -1 ? body.length : found
    const text = body.slice(at, end)
    if (text.trim() !== '') yield { text, line }
    else if (line % 256 === 0) yield undefined
    at = end + 1
  }
}

function* readingItem(json: string, generateKey: KeyGenerator): Steps<Replica> {
  if (jsonKind(json) !== 'object') throw skerryError('JSON_INVALID', 'an object is expected')
  let event: string | undefined
  let key = 'null'
  let count = 0
  for (const member of partsOf(json)) {
    if (member?.name === 'event') event = member.text
    if (member?.name === 'key') key = member.text
    if (member === undefined || ++count % 256 === 0) yield
  }
  if (event === undefined) throw new Error('it has no "event"')
  if (key !== 'null' && jsonKind(key) !== 'string') throw new Error('its "key" is no text')
  return {
    key: (JSON.parse(key) as string | null) ?? generateKey(),
    text: yield* joiningLines(event),
  }
}

function* checking(text: string): Steps<void> {
  if (text.length < STEP_CHARACTERS) assertJson(text)
  else yield* scanningJson(text)
}

/** Replaces the line breaks of valid JSON, which can only occur between tokens. */
function* joiningLines(json: string): Steps<string> {
  if (!json.includes('\n') && !json.includes('\r')) return json
  const pieces: string[] = []
  for (let at = 0; at < json.length; at += STEP_CHARACTERS) {
    // Avoid `replace`: V8 would put off its copying until the last step.
    pieces.push(
      json
        .slice(at, at + STEP_CHARACTERS)
        .split(/[\r\n]+/)
        .join(' '),
    )
    yield
  }
  return pieces.join('')
}
