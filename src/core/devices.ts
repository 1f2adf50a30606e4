/** The most devices that a node lists. */
export const MAX_DEVICES = 10_000

/** Up to 64 characters, none of them a control, format or line break character. */
const APP_VERSION = /^[^\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]{1,64}$/u

/** The `appVersion` of the dashboard. The list leaves it out, so that it is not mistaken for an old app. */
export const DASHBOARD_VERSION = 'skerry-dashboard'

export function isAppVersion(value: unknown): value is string {
  return typeof value === 'string' && APP_VERSION.test(value)
}

/** One user's offline storage. */
export interface ListedDevice {
  readonly device: string
  /** The user's id, or the name of the token; empty without a token. */
  readonly user: string
  /** The user's name, if it differs from the id. */
  readonly userName?: string | undefined
  readonly appVersion: string | null
  readonly connected: boolean
  readonly lastSeenMs: number
  /** Set if the node was restored from a backup, and the device has not compared its entries since. */
  readonly unseenSinceRestore?: true
  /** The number of refused writes that it keeps. */
  readonly refused: number
}

/** The devices in a restored backup that have not connected since. They may have entries that it lacks. */
export interface UnseenDevices {
  readonly count: number
  /** The names of their users, up to 100. */
  readonly users: readonly string[]
}

export interface VersionTotal {
  appVersion: string | null
  devices: number
  connected: number
  /** Connections without a row of this version: clients without offline storage, and tabs opened before an update. */
  otherConnections: number
  lastSeenMs: number
}

/** The answer of `GET /_skerry/devices`. */
export interface DevicesPage {
  readonly devices: readonly ListedDevice[]
  /** The number of devices that match the filter. */
  readonly total: number
  /** The totals of all devices, highest version first. */
  readonly versions: readonly VersionTotal[]
  /** The number of connections that have sent no report. */
  readonly unidentified: number
  /** Set once the list has dropped rows: devices last seen up to this time may be missing. */
  readonly droppedUntilMs?: number | undefined
  readonly nowMs: number
}
