// The fields of GET /_skerry/status that the dashboard reads.

import type { UnseenDevices } from '../core/devices.ts'
import type { FleetStatus } from '../features/status/overview.ts'
import type { Session } from './session.ts'

export interface KeyLag {
  readonly key: string
  readonly entries: number
  readonly seconds: number
  /** True if the lag may be greater than measured, so `entries` and `seconds` are lower bounds. */
  readonly more?: boolean
}

export interface LinkStatus {
  readonly peer?: string
  readonly url?: string
  readonly leads: boolean
  readonly open: boolean
  readonly keys: readonly string[]
  readonly unrepaired: readonly string[]
  readonly repairing?: { readonly key: string; readonly done: number; readonly total: number }
  readonly doubted: readonly string[]
  readonly clockOffsetMs?: number
  readonly compressed: boolean
  readonly metered: boolean
  readonly bytesSent: number
  readonly bytesReceived: number
  readonly refused: {
    readonly count: number
    readonly named: readonly { readonly path: string; readonly why: string }[]
  }
}

export interface WaitingStatus {
  readonly url: string
  readonly peer?: string
  readonly leads: boolean
  readonly failures: number
  readonly lastError?: string
}

export interface PeerStatus {
  readonly peer: string
  readonly linked: boolean
  readonly durable: boolean
  readonly forgotten: boolean
  readonly sinceMs: number
  readonly endedMs?: number
  readonly keys: readonly string[]
  readonly lag: readonly KeyLag[]
}

export interface SyncStatus {
  readonly keys: readonly string[]
  readonly links: readonly LinkStatus[]
  readonly waiting: readonly WaitingStatus[]
  readonly peers: readonly PeerStatus[]
  readonly traffic: readonly {
    readonly peer: string
    readonly today: readonly {
      readonly key: string
      readonly sent: number
      readonly received: number
    }[]
    readonly days: readonly number[]
    readonly keys: readonly { readonly key: string; readonly days: readonly number[] }[]
  }[]
  readonly leader?: { readonly addresses: readonly string[]; readonly told?: string }
  readonly relocation?: {
    readonly url: string
    readonly nodes: readonly {
      readonly node: string
      readonly state: string
      readonly refusal?: string
    }[]
  }
  readonly collection: { readonly collected: number; readonly lastError?: string }
  readonly withheld: number
  readonly conflicts: number
  readonly waitingCommits: number
}

/** The node's status response. Optional features add their own fields to this interface. */
export interface Status extends FleetStatus {
  readonly id: string
  readonly version: string
  readonly url: string
  readonly ready: boolean
  readonly durable: boolean
  readonly leads: boolean
  readonly epoch: string
  readonly run: string
  readonly seq: number
  readonly uptimeMs: number
  readonly unseenDevices?: UnseenDevices
  readonly people?: {
    readonly managed?: true
    readonly list?: { readonly asOfMs?: number }
    readonly followers: readonly { readonly node: string; readonly asOfMs?: number }[]
  }
  readonly fileTransfers?: {
    readonly unsent: number
    readonly awaited: number
    readonly refusal?: string
  }
  readonly space?: { readonly usedBytes: number; readonly freeBytes: number }
  readonly accounts?: { readonly users: number }
  readonly webhookCount?: number
  readonly failedTasks?: number
  readonly sockets: number
  readonly watched: number
  readonly accessErrors: readonly string[]
  readonly unshared?: readonly {
    readonly below: string
    readonly count: number
    readonly path: string
    readonly nearest?: string
  }[]
  readonly refusedWrites?: {
    readonly count: number
    readonly named: readonly {
      readonly client: string
      readonly count: number
      readonly path: string
      readonly code: string
      readonly device?: string
      readonly why?: string
    }[]
  }
  readonly sync: SyncStatus
}

export interface ViewProps {
  readonly session: Session
  readonly status: Status
  /** A counter that rises with each poll of the status; a view reloads its own data when it changes. */
  readonly tick: number
}
