import type { IncomingHttpHeaders } from 'node:http'
import { skerryError } from '../../core/errors.ts'
import type { Condition } from '../../state/writes/version.ts'

/** A list of entity tags (RFC 9110, 8.8.3). */
const TAGS = /^\s*(W\/)?"[^"]*"(\s*,\s*(W\/)?"[^"]*")*\s*$/
const TAG = /"([^"]*)"/g

export function etagOf(version: string): string {
  return `"${version}"`
}

/** Strips the quotes of an ETag, and leaves a bare version as it is. */
export function bareVersion(text: string): string {
  return text.replace(/^(?:W\/)?"([^"]*)"$/, '$1')
}

/**
 * Parses `If-Match` and `If-None-Match`; undefined if neither is sent.
 * @throws SKERRY_CONDITION_INVALID if they are not `*` or a list of quoted versions
 */
export function conditionOf(headers: IncomingHttpHeaders): Condition | undefined {
  const match = headers['if-match']
  const noneMatch = headers['if-none-match']
  if (match === undefined && noneMatch === undefined) return undefined
  return {
    ...(match !== undefined && { ifMatch: versionsIn('If-Match', match) }),
    ...(noneMatch !== undefined && { ifNoneMatch: versionsIn('If-None-Match', noneMatch) }),
  }
}

/** Parses a header's ETags into versions. Weak ETags count too, since compressing proxies weaken ETags. */
function versionsIn(name: string, value: string): string | string[] {
  if (value.trim() === '*') return '*'
  if (!TAGS.test(value)) {
    throw skerryError('CONDITION_INVALID', `${name} takes * or versions in double quotes`)
  }
  return Array.from(value.matchAll(TAG), ([, version]) => version!)
}

/** Reads `Idempotency-Key`, with or without quotes; undefined if it is missing or empty. */
export function idempotencyKeyOf(headers: IncomingHttpHeaders): string | undefined {
  return headers['idempotency-key']?.toString().replace(/^"(.*)"$/, '$1') || undefined
}
