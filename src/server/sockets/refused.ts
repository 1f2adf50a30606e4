import { skerryError } from '../../core/errors.ts'

/** Limit on how many clients with refused writes the node status lists. Unlisted clients are still counted. */
const MAX_NAMED = 20

/** The maximum length of a path or error code in a client's report of its refused writes, in characters. */
const MAX_TEXT = 1024

/** Maximum characters in a client's report of its refused writes. Leaves room for JSON escaping. */
const MAX_REPORT = 16 * MAX_TEXT

/** A client's report of its offline writes that this node has rejected. The client keeps them for another attempt. */
export interface RefusedOnClient {
  /** The name in the client's token; empty without a token. */
  readonly client: string
  readonly count: number
  /** The path and the error code of the oldest refused write. */
  readonly path: string
  readonly code: string
}

/** Collects from connected clients which of their offline writes were rejected, for the node's status. */
export class RefusedWrites {
  readonly #reports = new Map<object, RefusedOnClient>()

  /**
   * Stores a client's latest report of its refused writes, replacing the previous report.
   * @param of the client's socket
   * @throws SKERRY_LIVE_MESSAGE_INVALID
   */
  note(of: object, client: string, data: string): void {
    if (data.length > MAX_REPORT) throw skerryError('LIVE_MESSAGE_INVALID', 'a report is too long')
    const { count, path = '', code = '' } = (JSON.parse(data) ?? {}) as Partial<RefusedOnClient>
    if (!Number.isSafeInteger(count) || count! < 0 || !isText(path) || !isText(code)) {
      throw skerryError('LIVE_MESSAGE_INVALID', 'a report has a count, a path and a code')
    }
    if (count === 0) this.#reports.delete(of)
    else this.#reports.set(of, { client, count: count!, path, code })
  }

  forget(of: object): void {
    this.#reports.delete(of)
  }

  status(): { readonly count: number; readonly named: readonly RefusedOnClient[] } {
    const all = [...this.#reports.values()]
    return { count: all.reduce((sum, { count }) => sum + count, 0), named: all.slice(0, MAX_NAMED) }
  }
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_TEXT
}
