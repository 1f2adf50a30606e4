import { shownAddresses, shownOption } from './address.ts'
import { clientErrors } from './errors/client.ts'
import { clusterErrors } from './errors/cluster.ts'
import { commandErrors } from './errors/commands.ts'
import { deviceErrors } from './errors/device.ts'
import { documentErrors } from './errors/documents.ts'
import { presenceErrors } from './errors/presence.ts'
import { encryptionErrors } from './errors/encryption.ts'
import { eventErrors } from './errors/events.ts'
import { limitErrors } from './errors/limits.ts'
import { linkErrors } from './errors/links.ts'
import { pivotErrors } from './errors/pivot.ts'
import { fileErrors } from './errors/files.ts'
import { postgresErrors } from './errors/postgres.ts'
import { redisErrors } from './errors/redis.ts'
import { serverErrors } from './errors/server.ts'
import { stateErrors } from './errors/state.ts'
import { storeErrors } from './errors/store.ts'
import { transferErrors } from './errors/transfers.ts'
import type { SchemaIssue } from './issues.ts'

/**
 * The table of errors: code → HTTP status and message. A message names the fault and its remedy.
 * Codes are stable, and a retired code is never reused. A test compares the table with
 * `docs/reference/errors.md`.
 */
const table = {
  ...clientErrors,
  ...transferErrors,
  ...commandErrors,
  ...clusterErrors,
  ...deviceErrors,
  ...documentErrors,
  ...presenceErrors,
  ...encryptionErrors,
  ...eventErrors,
  ...limitErrors,
  ...linkErrors,
  ...pivotErrors,
  ...postgresErrors,
  ...fileErrors,
  ...redisErrors,
  ...serverErrors,
  ...stateErrors,
  ...storeErrors,
} as const

type Table = typeof table

/** The short name of an error in the table; its public code is `SKERRY_` and this name. */
export type ErrorName = keyof Table

/** A public, stable error code. */
export type ErrorCode = `SKERRY_${ErrorName}`

export const errorCodes: ReadonlyMap<ErrorCode, number> = new Map(
  Object.entries(table).map(([name, { status }]) => [`SKERRY_${name as ErrorName}`, status]),
)

/**
 * Every error that Skerry reports to a caller.
 *
 * @example
 * try {
 *   parsePath('a//b')
 * } catch (error) {
 *   if (error instanceof SkerryError && error.code === 'SKERRY_PATH_INVALID') …
 * }
 */
export class SkerryError extends Error {
  /** Stable code, `SKERRY_…`. */
  readonly code: ErrorCode
  /** The HTTP status for this error. */
  readonly status: number
  /** With SKERRY_SCHEMA_VIOLATED: the problems in the fields that the caller has sent or may read. */
  declare readonly issues?: readonly SchemaIssue[]

  constructor(code: ErrorCode, status: number, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.name = 'SkerryError'
    this.code = code
    this.status = status
  }
}

export function skerryError<N extends ErrorName>(
  name: N,
  ...args: Parameters<Table[N]['message']>
): SkerryError {
  const { status, message } = table[name]
  // Redact before truncating: a truncated URL may lose the `@` that marks its password.
  const show = name === 'OPTION_INVALID' ? shownOption : shownAddresses
  const shown = args.map((arg) => (typeof arg === 'string' ? show(arg) : arg))
  const text = (message as (...args: unknown[]) => string)(...shown)
  return new SkerryError(`SKERRY_${name}`, status, text)
}

/** Like {@link skerryError}, with a `cause`. */
export function skerryErrorFrom<N extends ErrorName>(
  cause: unknown,
  name: N,
  ...args: Parameters<Table[N]['message']>
): SkerryError {
  const { code, status, message } = skerryError(name, ...args)
  return new SkerryError(code, status, message, cause)
}

export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown)
}
