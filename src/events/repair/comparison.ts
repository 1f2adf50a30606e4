import { HOUR_LENGTH, PREFIX_END, PREFIX_LENGTHS } from '../log/digests.ts'
import type { ResolvedOptions } from '../options.ts'
import type { PeerBook, PlacedPeer } from '../peers/peers.ts'
import type { PrefixDigest } from '../peers/storage.ts'
import type { Nodes } from '../reading/nodes.ts'
import { PAGE_ATTEMPTS, walk, type WalkedRow, type WalkSource } from '../reading/walk.ts'

/** Counts events that need nothing done. */
export interface Tally {
  readonly events: number
  /** The number of these events that unreachable nodes are assumed to hold. */
  readonly unconfirmed: number
}

/** By key prefix, the state of the cluster in which its events last needed nothing done. */
export type Findings = Map<string, Tally & { readonly fingerprint: string }>

/** Looks at the events of a comparison. */
export interface Inspector {
  /** True if an event needs nothing done once exactly these nodes have it. */
  isSettled(holders: readonly string[]): boolean
  /** Handles a batch of events. Resolves to undefined if any of them needed something done. */
  inspect(rows: readonly WalkedRow[]): Promise<Tally | undefined>
  /** Called for the events that are not passed to `inspect`, since their digests show that they need nothing. */
  skipped?(tally: Tally): void
  /** Called once for each node that is down or fails. It may throw to end the comparison. */
  unreachable(id: string, error: unknown): void
  isStopped?(): boolean
}

export interface ComparisonHost {
  readonly options: ResolvedOptions
  readonly nodes: Nodes
  readonly peers: PeerBook
  /** The results of earlier comparisons with the same kind of inspector. */
  readonly findings: Findings
}

export interface ComparisonOptions {
  readonly from?: string | undefined
  readonly to?: string | undefined
  /** True passes every event to the inspector. */
  readonly full?: boolean | undefined
  /**
   * The number of events that are listed as under-replicated, by hour. Such an hour is passed to the inspector even if
   * its digests agree, unless it is unchanged and waits for an unreachable node.
   */
  readonly listed?: ReadonlyMap<string, number>
}

/** The digests of one prefix, by the id of each node that has events there. */
type Digests = ReadonlyMap<string, PrefixDigest>

const NOTHING: Tally = { events: 0, unconfirmed: 0 }

/**
 * Compares the logs of all nodes: by the digests of months, days and hours first, and only then event by event.
 *
 * Nodes hold different events unless each has all, so their digests need not be equal. A prefix is therefore also
 * skipped if no node's digest of it has changed since its events last needed nothing.
 */
export class Comparison {
  readonly #host: ComparisonHost
  readonly #inspector: Inspector
  readonly #options: ComparisonOptions
  /** The peers at the start. Nothing is remembered once they have changed. */
  readonly #peerList: readonly PlacedPeer[]
  readonly #topology: string
  /** The number of listed events in each month, day and hour. */
  readonly #listed = new Map<string, number>()
  #sources: readonly WalkSource[] = []

  constructor(host: ComparisonHost, inspector: Inspector, options: ComparisonOptions = {}) {
    this.#host = host
    this.#inspector = inspector
    this.#options = options
    const { peers, nodes } = host
    this.#peerList = peers.list
    const places = peers.list.map(({ id, zone, region, zoneInRegion }) => {
      return [id, zone, region, zoneInRegion, peers.isLeaving(id)]
    })
    this.#topology = JSON.stringify([peers.isLeaving(nodes.localId), places])
    for (const [hour, events] of options.listed ?? []) {
      for (const prefix of PREFIX_LENGTHS.map((length) => hour.slice(0, length)))
        this.#listed.set(prefix, (this.#listed.get(prefix) ?? 0) + events)
    }
  }

  async run(): Promise<void> {
    const { sources, down } = this.#host.nodes.all()
    this.#sources = sources
    for (const id of down) this.#inspector.unreachable(id, new Error('it is down'))
    await (this.#options.full ? this.#walk('') : this.#descend(''))
  }

  /** Compares the parts of a prefix. Like the following methods, resolves to undefined if anything needed doing. */
  async #descend(prefix: string): Promise<Tally | undefined> {
    const parts = await this.#partsOf(prefix)
    if (parts === undefined) return this.#walk(prefix)
    let total: Tally | undefined = NOTHING
    for (const part of [...parts.keys()].sort()) {
      if (this.#inspector.isStopped?.()) return undefined
      total = add(total, await this.#compare(part, parts.get(part)!))
    }
    return total
  }

  async #compare(prefix: string, digests: Digests): Promise<Tally | undefined> {
    const { from = '', to = PREFIX_END } = this.#options
    const end = prefix + PREFIX_END
    if (from >= end || to <= prefix) return undefined
    const isHour = prefix.length >= HOUR_LENGTH
    const all = [...digests.values()]
    if (from > prefix || to < end || all.some(([, , digest]) => digest === '')) {
      await (isHour ? this.#walk(prefix) : this.#descend(prefix))
      return undefined
    }
    const { findings, options, peers } = this.#host
    const fingerprint = this.#fingerprintOf(prefix, digests)
    const known = this.#known(prefix, digests, fingerprint)
    if (known) {
      this.#inspector.skipped?.(known)
      return known
    }
    const fitsPage = all.every(([, events]) => events <= options.pageRows)
    const tally = await (isHour || fitsPage ? this.#walk(prefix, digests) : this.#descend(prefix))
    // The parts' digests were read after the prefix's digest, so they count only if that digest is unchanged.
    const isCurrent =
      tally && (isHour || fitsPage || (await this.#isUnchanged(prefix, fingerprint)))
    if (!isCurrent || peers.list !== this.#peerList) return undefined
    findings.set(prefix, { ...tally, fingerprint })
    return tally
  }

  #known(prefix: string, digests: Digests, fingerprint: string): Tally | undefined {
    const found = this.#host.findings.get(prefix)
    const isListed = this.#listed.has(prefix)
    if (found?.fingerprint === fingerprint && (!isListed || found.unconfirmed > 0)) return found
    if (isListed) return undefined
    const [[, events, digest], ...others] = [...digests.values()] as [
      PrefixDigest,
      ...PrefixDigest[],
    ]
    const areEqual = others.every((other) => other[1] === events && other[2] === digest)
    const isSettled = areEqual && this.#inspector.isSettled([...digests.keys()])
    return isSettled ? { events, unconfirmed: 0 } : undefined
  }

  #fingerprintOf(prefix: string, digests: Digests): string {
    const held = this.#sources.map(({ id }) => [id, digests.get(id)])
    return this.#host.options.env.hash(
      this.#topology + JSON.stringify([held, this.#listed.get(prefix)]),
    )
  }

  async #isUnchanged(prefix: string, fingerprint: string): Promise<boolean> {
    const parent = prefix.slice(0, PREFIX_LENGTHS.findLast((length) => length < prefix.length) ?? 0)
    const digests = (await this.#partsOf(parent))?.get(prefix)
    return digests !== undefined && this.#fingerprintOf(prefix, digests) === fingerprint
  }

  /** Fetches the digests within a prefix from all nodes; undefined if a node has none. */
  async #partsOf(prefix: string): Promise<ReadonlyMap<string, Digests> | undefined> {
    const summaries = await Promise.all(
      this.#sources.map(
        async (source) => [source.id, await this.#summaryOf(source, prefix)] as const,
      ),
    )
    const length = PREFIX_LENGTHS.find((one) => one > prefix.length)
    const parts = new Map<string, Map<string, PrefixDigest>>()
    for (const [id, summary] of summaries) {
      if (!summary?.every(([part]) => part.length === length && part.startsWith(prefix))) return
      for (const digest of summary) {
        parts.getOrInsert(digest[0], new Map()).set(id, digest)
      }
    }
    return parts
  }

  async #summaryOf(
    source: WalkSource,
    prefix: string,
  ): Promise<readonly PrefixDigest[] | undefined> {
    for (let attempt = 1; ; attempt++) {
      try {
        const range = { from: prefix, limit: 1, digests: true, summarize: prefix }
        return (await source.range(range)).summary
      } catch (error) {
        if (attempt < PAGE_ATTEMPTS) continue
        this.#lose(source.id, error)
        return []
      }
    }
  }

  /**
   * Passes the events of a prefix to the inspector.
   * @param digests if given, the result is also undefined unless the nodes had exactly the events that these count
   */
  async #walk(prefix: string, digests?: Digests): Promise<Tally | undefined> {
    const { from = '', to } = this.#options
    const end = prefix === '' ? undefined : prefix + PREFIX_END
    const range = {
      from: from > prefix ? from : prefix,
      below: to !== undefined && (end === undefined || to < end) ? to : end,
      ...{ limit: this.#host.options.pageRows, digests: true },
      unreachable: (id: string, error: unknown) => this.#lose(id, error),
    }
    const sources = this.#sources
    const seen = new Map<string, number>()
    let total: Tally | undefined = NOTHING
    for await (const batch of walk(sources, range)) {
      total = add(total, await this.#inspector.inspect(batch))
      if (this.#inspector.isStopped?.()) return undefined
      for (const { holders } of digests ? batch : []) {
        for (const { id } of holders) seen.set(id, (seen.get(id) ?? 0) + 1)
      }
    }
    const isAsCounted = ({ id }: WalkSource) => seen.get(id) === digests?.get(id)?.[1]
    return sources === this.#sources && sources.every(isAsCounted) ? total : undefined
  }

  #lose(id: string, error: unknown): void {
    this.#sources = this.#sources.filter((source) => source.id !== id)
    this.#inspector.unreachable(id, error)
  }
}

/** Forgets the findings about events below a retention cutoff. */
export function forgetBefore(findings: Findings, start: string): void {
  for (const prefix of findings.keys()) if (prefix < start) findings.delete(prefix)
}

function add(a: Tally | undefined, b: Tally | undefined): Tally | undefined {
  return a && b && { events: a.events + b.events, unconfirmed: a.unconfirmed + b.unconfirmed }
}
