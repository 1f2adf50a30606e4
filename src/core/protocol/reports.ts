// What a device tells its node for the operator. Both reports travel in a `ping`, which every node accepts.

/** The most device ids in one report. */
export const MAX_DEVICE_IDS = 32

/** The maximum length of the path or error code in a report, in characters. */
export const MAX_REPORT_TEXT = 1024

/**
 * An offline client's report to its node about the refused writes that it keeps. It may come at any time, and replaces
 * the one before. A count of 0 withdraws that.
 */
export interface RefusalReport {
  readonly count: number
  /** The path and the error code of the oldest refused write. */
  readonly path: string
  readonly code: string
  /** True if that write is a patch or an addition, and so needs its entry. */
  readonly isPatch?: boolean
  /**
   * Secret ids of 32 hex digits. The node keeps the report under the first, and drops those under the others. Without
   * any, the report ends with the connection.
   */
  readonly deviceIds?: readonly string[]
}

/** What a client tells its node about itself, once per connection. */
export interface DeviceReport {
  readonly appVersion?: string | undefined
  /** As in a report of refused writes. A client without offline storage has none. */
  readonly deviceIds?: readonly string[]
  /** True to take the device off the list. */
  readonly erased?: boolean
}

export function refusalsRequest(report: RefusalReport): string {
  return `"op":"ping","data":${JSON.stringify(report)}`
}

export function deviceRequest(report: DeviceReport): string {
  return `"op":"ping","path":"device","data":${JSON.stringify(report)}`
}
