import type { FastifyInstance } from 'fastify'
import { messageOf, skerryError, SkerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { jsonElements, jsonMembers, splitMembers } from '../../../core/json.ts'
import { assertBatchLength, BATCH_CHARACTERS_MAX } from '../put/batch.ts'
import type { Coordinator } from '../coordinator.ts'
import type { KeyGenerator } from '../log/key.ts'
import { isCommitLevel } from '../placement/commit.ts'
import type { Replica } from '../peers/transport.ts'

export interface BatchOptions {
  readonly coordinator: Coordinator
  readonly generateKey: KeyGenerator
}

/**
 * Adds `POST /batch?level=`, which stores several events. The body is a JSON array or NDJSON of `{"event":…}`. An
 * optional `"key"` per event makes retries safe. The response lists the events' keys and the positions of failed
 * events.
 */
export function batchRoute(app: FastifyInstance, { coordinator, generateKey }: BatchOptions): void {
  const bodyLimit = BATCH_CHARACTERS_MAX
  app.post<{ Querystring: { level?: string }; Body: string }>(
    '/batch',
    { bodyLimit },
    async (request, reply) => {
      const { level } = request.query
      if (level !== undefined && !isCommitLevel(level)) {
        throw skerryError('EVENTS_LEVEL_INVALID', level)
      }
      const items = itemsOf(request.body)
      assertBatchLength(items.length)
      const events = items.map((item) => readEvent(item, generateKey))
      const results = await coordinator.putTexts(events, level)
      const keys = events.map(({ key }) => key)
      const failed = items.flatMap(({ index, line }) => {
        const result = results[index]!
        if (result.status === 'fulfilled') return []
        const reason: unknown = result.reason
        const code = reason instanceof SkerryError ? reason.code : 'INTERNAL'
        return { index, line, key: keys[index]!, code, message: messageOf(reason) }
      })
      if (failed.length === 0) return reply.code(201).send({ keys })
      const { code, message, status } = skerryError(
        'EVENTS_BATCH_FAILED',
        failed.length,
        keys.length,
      )
      return reply.code(status).send({ code, message, keys, failed })
    },
  )
}

interface Item {
  readonly text: string
  readonly index: number
  /** The 1-based line number, for NDJSON input. */
  readonly line?: number
}

function itemsOf(body: unknown): readonly Item[] {
  const text = typeof body === 'string' ? body : ''
  if (text.trimStart().startsWith('[')) {
    return jsonElements(text).map((element, index) => ({ text: element, index }))
  }
  const items: Item[] = []
  for (const [at, line] of text.split('\n').entries()) {
    if (line.trim() !== '') items.push({ text: line, index: items.length, line: at + 1 })
  }
  if (items.length > 0) return items
  throw skerryError('JSON_INVALID', 'an array or lines of {"event":…} are expected')
}

function readEvent({ text, index, line }: Item, generateKey: KeyGenerator): Replica {
  try {
    // The elements of an array were validated when it was split.
    const members = line === undefined ? splitMembers(text) : jsonMembers(text)
    const event = members.get('event')
    const key: unknown = JSON.parse(members.get('key') ?? 'null') ?? generateKey()
    if (event === undefined) throw new Error('it has no "event"')
    if (typeof key !== 'string') throw new Error('its "key" is no text')
    return { key, text: event.replace(/[\r\n]+/g, ' ') }
  } catch (error) {
    const place = line === undefined ? `index ${index}` : `line ${line}`
    throw skerryErrorFrom(error, 'EVENTS_BATCH_INVALID', place, messageOf(error))
  }
}
