import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { IncomingMessage } from 'node:http'
import { isUtf8 } from 'node:buffer'
import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'

export const JSON_TYPE = 'application/json; charset=utf-8'

/** Makes a body parser with a size limit. Fastify's own parser adds about 5% to a small write. */
function bodyReader(limitBytes: number, isConfigurable: boolean) {
  return (
    { headers }: FastifyRequest,
    payload: IncomingMessage,
    done: (error: Error | null, body?: Buffer) => void,
  ): void => {
    const parts: Buffer[] = []
    let bytes = 0
    let isDone = false
    const finish = (error: Error | null, body?: Buffer): void => {
      if (!isDone) done(error, body)
      isDone = true
    }
    const tooLarge = () => finish(skerryError('BODY_TOO_LARGE', limitBytes, isConfigurable))
    if (Number(headers['content-length']) > limitBytes) return tooLarge()
    payload.on('data', (part: Buffer) => {
      bytes += part.length
      if (bytes > limitBytes) tooLarge()
      else parts.push(part)
    })
    payload.on('end', () =>
      finish(null, parts.length === 1 ? parts[0] : Buffer.concat(parts.splice(0))),
    )
    payload.on('error', (error) => finish(brokenOff(error)))
  }
}

function brokenOff(error: Error): Error {
  if (error instanceof SkerryError) return error
  return skerryErrorFrom(error, 'REQUEST_INVALID', `its body is incomplete: ${messageOf(error)}`)
}

/**
 * Decodes the body. Invalid UTF-8 is refused, since decoding would replace it silently.
 * @throws SKERRY_JSON_INVALID
 */
export function bodyText(body: Buffer | undefined): string {
  if (body === undefined) throw skerryError('JSON_INVALID', 'it is empty')
  if (!isUtf8(body)) throw skerryError('JSON_INVALID', 'it is not UTF-8')
  return body.toString()
}

/** Makes the routes of a scope ignore the content type: every body is checked as JSON and stored verbatim. */
export function readBodiesAsJson(app: FastifyInstance, fixedLimitBytes?: number): void {
  app.removeAllContentTypeParsers()
  const reader = bodyReader(fixedLimitBytes ?? app.initialConfig.bodyLimit!, !fixedLimitBytes)
  // Registering the usual type by name gives Fastify a fast lookup.
  for (const type of ['application/json', '*']) app.addContentTypeParser(type, reader)
}
