import { clientErrors } from '../core/errors/client.ts'
import type { SchemaIssue } from '../core/issues.ts'

interface ErrorKind {
  readonly status: number
  readonly message: (...given: never[]) => string
}

/** A node's error response. */
export interface Refusal {
  readonly code: string
  readonly status: number
  readonly message: string
  /** Tells apart some errors of one code, such as `token-expired`. */
  readonly reason?: string
  /** The index of the write that has failed a batch, from 0. */
  readonly item?: number
  /** With SKERRY_SCHEMA_VIOLATED: the problems in the fields that the caller has sent or may read. */
  readonly issues?: readonly SchemaIssue[]
  /** The path of the write, if too few nodes acknowledged it (SKERRY_COMMIT_UNREACHED). Absent for a delete. */
  readonly path?: string
  /** The ids of the nodes that have stored the write. Set only for the error SKERRY_COMMIT_UNREACHED. */
  readonly committed?: readonly string[]
  /** The nodes that have not acknowledged the write. Set only for the error SKERRY_COMMIT_UNREACHED. */
  readonly missing?: readonly string[]
}

/**
 * An error of the client or its node. `code` is any string, since a node may be newer than its
 * client; docs/reference/errors.md lists the codes.
 *
 * @example
 * try {
 *   await client.set('users/ada', { name: 'Ada' })
 * } catch (error) {
 *   if (error instanceof ClientError && error.code === 'SKERRY_OFFLINE') …
 * }
 */
export class ClientError extends Error {
  /** Stable code, `SKERRY_…`. */
  readonly code: string
  /** The corresponding HTTP status. */
  readonly status: number
  /** The full error response; with SKERRY_COMMIT_UNREACHED it lists the nodes that have the write. */
  readonly refusal: Refusal
  /** With SKERRY_SCHEMA_VIOLATED: the problems by field, as in {@link Refusal.issues}. */
  declare readonly issues?: readonly SchemaIssue[]
  /** Set if the write of the failed call stays in `sync.state.refused`. Only `sync.retry()` sends it again. */
  declare readonly held?: true
  /** Set instead of `held` for an edit of a Yjs document, which the client retries by itself. */
  declare readonly retried?: true

  constructor(refusal: Refusal, cause?: unknown) {
    const { code, status, message, issues } = refusal
    super(message, cause === undefined ? undefined : { cause })
    this.refusal = { ...refusal }
    this.name = 'ClientError'
    this.code = code
    this.status = status
    if (issues) this.issues = issues
  }
}

/** Returns a function that creates the errors of a table. */
export function errorsOf<Table extends Record<keyof Table, ErrorKind>>(table: Table) {
  return <N extends keyof Table & string>(
    name: N,
    ...given: Parameters<Table[N]['message']>
  ): ClientError => {
    const { status, message } = table[name]
    return new ClientError({ code: `SKERRY_${name}`, status, message: message(...given) })
  }
}

export const clientError = /* @__PURE__ */ errorsOf(clientErrors)

/** Throws SKERRY_CALL_MISTAKEN if a rule of `core/mistakes` has found a mistake. */
export function refuseMistake(mistake: string | undefined): void {
  if (mistake !== undefined) throw clientError('CALL_MISTAKEN', mistake)
}

/** True if no connection will succeed until somebody acts: the node refuses the token, or one side is too old. */
export function blocksConnection(error: ClientError | undefined): error is ClientError {
  return error?.status === 401 || error?.status === 426
}

/** Parses the JSON of a node's error. */
export function errorIn(json: string): ClientError {
  return new ClientError(JSON.parse(json) as Refusal)
}
