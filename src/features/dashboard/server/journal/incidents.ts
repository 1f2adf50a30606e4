import type { Incident, JournalPage } from '../../journal.ts'
import type { FleetNode, FleetOverview } from '../../../status/overview.ts'
import { RecordLog, type MetadataStore } from './record-log.ts'

export const MAX_INCIDENTS = 5000

/** The time that peers have to reconnect after this node starts, before their absence counts as an incident. */
export const RELINK_MS = 60_000

/**
 * The most that the start of an outage may predate the previous status poll. Lost connections are detected faster than
 * this, so an earlier time must come from a wrong clock.
 */
const NOTICE_MS = 60_000

/** A link that reconnects within this time counts as no outage. */
const MIN_OUTAGE_MS = 1000

/** A record that a running node saves periodically. After a restart, it tells when the node stopped or crashed. */
interface Run {
  readonly aliveMs: number
  readonly stopped: boolean
  readonly nodes: readonly (readonly [id: string, Tracked])[]
}

interface Tracked {
  /** The time at which recording of this node's incidents began. */
  sinceMs: number
  /** The time of the tracked node's last start, by that node's clock. */
  startedMs?: number | undefined
}

const LAST_RUN = 'last'

/** Detects outages, restarts and full disks by comparing successive snapshots of the fleet's state. */
export class Incidents {
  readonly #log: RecordLog<Incident>
  readonly #runs: RecordLog<Run>
  #nodes = new Map<string, Tracked>()
  /** The log keys of ongoing incidents, by kind and node. */
  readonly #open = new Map<string, string>()
  readonly #linkedInThisRun = new Set<string>()
  #startedMs = 0
  #observedMs = 0

  constructor(store: MetadataStore) {
    this.#log = new RecordLog(store, 'incidents')
    this.#runs = new RecordLog(store, 'run')
  }

  get hasUnsaved(): boolean {
    return this.#log.hasUnsaved
  }

  async load(): Promise<void> {
    await Promise.all([this.#log.load(), this.#runs.load()])
    this.#nodes = new Map(this.#runs.records.get(LAST_RUN)?.nodes)
    this.#open.clear()
    for (const [key, { kind, node, toMs }] of this.#log.records) {
      if (toMs === undefined) this.#open.set(`${kind} ${node}`, key)
    }
  }

  begin(node: string, nowMs: number): void {
    this.#startedMs = this.#observedMs = nowMs
    this.#linkedInThisRun.clear()
    const last = this.#runs.records.get(LAST_RUN)
    if (last === undefined) return
    const kind = last.stopped ? 'stopped' : 'crashed'
    this.#log.add(nowMs, { kind, node, fromMs: Math.min(last.aliveMs, nowMs), toMs: nowMs })
  }

  observe({ nodes, nowMs }: FleetOverview): void {
    const isSettled = nowMs - this.#startedMs >= RELINK_MS
    for (const node of nodes) {
      const { id, state, isStranger } = node
      if (isStranger || state === 'far') continue
      this.#nodes.getOrInsert(id, { sinceMs: nowMs })
      if (state === 'linked') this.#linked(node, nowMs)
      else if (isSettled || this.#linkedInThisRun.has(id))
        this.#start('away', id, node.sinceMs, nowMs)
      if (node !== nodes[0]) this.#noteRestart(node, nowMs)
      this.#noteDisk(node, nowMs)
    }
    if (isSettled) this.#dropForgotten(new Set(nodes.map(({ id }) => id)), nowMs)
    for (const { node, toMs } of this.#log.trim(MAX_INCIDENTS, (one) => one.toMs !== undefined)) {
      const tracked = this.#nodes.get(node)
      if (tracked) tracked.sinceMs = Math.max(tracked.sinceMs, toMs!)
    }
    this.#observedMs = nowMs
  }

  between(fromMs: number, toMs: number): Pick<JournalPage, 'nodes' | 'incidents'> {
    return {
      nodes: Array.from(this.#nodes, ([id, { sinceMs }]) => [id, sinceMs]),
      incidents: [...this.#log.records.values()].filter(
        (incident) => incident.fromMs <= toMs && (incident.toMs ?? Infinity) >= fromMs,
      ),
    }
  }

  async save(stopped: boolean): Promise<void> {
    this.#runs.set(LAST_RUN, { aliveMs: this.#observedMs, stopped, nodes: [...this.#nodes] })
    await Promise.all([this.#log.save(), this.#runs.save()])
  }

  #linked({ id, sinceMs, endedMs }: FleetNode, nowMs: number): void {
    const isNewLink = sinceMs !== undefined && sinceMs >= this.#observedMs
    // An outage may begin and end between two overviews.
    const wasAway = isNewLink && endedMs !== undefined && sinceMs - endedMs >= MIN_OUTAGE_MS
    if (wasAway && endedMs >= this.#observedMs) this.#start('away', id, endedMs, nowMs)
    this.#end('away', id, isNewLink ? Math.min(sinceMs, nowMs) : nowMs)
    this.#linkedInThisRun.add(id)
  }

  #noteRestart({ id, startedMs, clockOffsetMs = 0 }: FleetNode, nowMs: number): void {
    const tracked = this.#nodes.get(id)!
    if (startedMs === undefined || startedMs === tracked.startedMs) return
    if (tracked.startedMs !== undefined) {
      const atMs = Math.min(Math.round(startedMs - clockOffsetMs), nowMs)
      this.#log.add(nowMs, { kind: 'restarted', node: id, fromMs: atMs, toMs: atMs })
    }
    tracked.startedMs = startedMs
  }

  #noteDisk({ id, disk }: FleetNode, nowMs: number): void {
    if (disk === undefined) return
    const current = disk.locked ? 'locked' : disk.state
    for (const state of ['full', 'failed', 'locked'] as const) {
      if (current === state) this.#start(`disk-${state}`, id, disk.refusingSinceMs, nowMs)
      else this.#end(`disk-${state}`, id, nowMs)
    }
  }

  #dropForgotten(known: ReadonlySet<string>, nowMs: number): void {
    for (const id of this.#nodes.keys()) {
      if (known.has(id)) continue
      for (const kind of ['away', 'disk-full', 'disk-failed', 'disk-locked'] as const)
        this.#end(kind, id, nowMs)
      this.#log.add(nowMs, { kind: 'left', node: id, fromMs: nowMs, toMs: nowMs })
      this.#nodes.delete(id)
      this.#linkedInThisRun.delete(id)
    }
  }

  #start(kind: Incident['kind'], node: string, sinceMs: number | undefined, nowMs: number): void {
    if (this.#open.has(`${kind} ${node}`)) return
    const earliestMs = Math.max(this.#startedMs, this.#observedMs - NOTICE_MS)
    const fromMs = Math.min(Math.max(sinceMs ?? nowMs, earliestMs), nowMs)
    this.#open.set(`${kind} ${node}`, this.#log.add(nowMs, { kind, node, fromMs }))
  }

  #end(kind: Incident['kind'], node: string, toMs: number): void {
    const key = this.#open.get(`${kind} ${node}`)
    if (key === undefined) return
    const incident = this.#log.records.get(key)!
    this.#log.set(key, { ...incident, toMs: Math.max(toMs, incident.fromMs) })
    this.#open.delete(`${kind} ${node}`)
  }
}
