import type { Base, Catalog, LogEnd, Run } from './catalog.ts'
import { isReached, type Moment, NEWEST } from './moment.ts'
import type { Segment } from './names.ts'

/** A run in a chain, with the number of its segments that belong to the chain. */
interface Link {
  readonly run: Run
  readonly segments: number
}

/** The segments that follow a base without a gap. */
export interface Replay {
  readonly segments: readonly Segment[]
  /** Set if they end at a gap: says which segment is missing. */
  readonly gap?: string
}

/** A run, and the runs that it continues. Their logs are one series of segments. */
export class Chain {
  readonly #catalog: Catalog
  /** Oldest first. */
  readonly #links: Link[] = []

  /** @param end its `segments` are Infinity if their number is not known */
  constructor(catalog: Catalog, runs: readonly Run[], end: LogEnd) {
    this.#catalog = catalog
    let next: LogEnd | undefined = end
    for (const run of runs.toReversed()) {
      if (run.id !== next?.run) continue
      this.#links.unshift({ run, segments: next.segments })
      next = run.header?.continues
    }
  }

  get length(): number {
    return this.#links.length
  }

  /** Newest first. */
  get bases(): Base[] {
    return this.#links
      .flatMap(({ run, segments }) => run.bases.filter(({ until }) => until < segments))
      .reverse()
  }

  /** Counts the segments that a restore would replay after a base. */
  countSegmentsAfter(base: Base): number {
    const first = this.#links.findIndex(({ run }) => run.id === base.run)
    return this.#links.slice(first).reduce((sum, { segments }) => sum + segments, -base.from)
  }

  /** Lists the segments after a base, up to a moment. */
  async follow(base: Base, moment: Moment = NEWEST): Promise<Replay> {
    const segments: Segment[] = []
    const first = this.#links.findIndex(({ run }) => run.id === base.run)
    for (const { run, segments: count } of this.#links.slice(first)) {
      let next = run.id === base.run ? base.from : 0
      const least = run.id === base.run ? base.until + 1 : 0
      let hasLater = false
      for (const segment of await this.#catalog.listSegments(run.id, next)) {
        if (next >= count) break
        hasLater = segment.number !== next
        if (hasLater) break
        if (next >= least && !isReached(moment, run.id, next, segment.lastCommitMs))
          return { segments }
        segments.push(segment)
        next++
      }
      if (!hasLater && next >= (count === Infinity ? least : count)) continue
      // Each segment has a time of its own, so the missing one is after that time.
      const isAtEnd = segments.at(-1)?.lastCommitMs === moment.atMs
      if (next >= least && isAtEnd && !isReached(moment, run.id, next, Infinity))
        return { segments }
      return { segments, gap: `the segment ${next} of the run ${run.id} is missing` }
    }
    return { segments }
  }

  /** Says what keeps a restore from reaching the end of the chain from its newest base; undefined if nothing does. */
  async findFault(): Promise<string | undefined> {
    const [base] = this.bases
    if (base === undefined) return 'the last base is missing'
    if (base.parts === undefined) return `a part of ${base.name} is missing`
    const headless = this.#links.find(({ run }) => run.header === undefined)
    if (headless) return `the header of the run ${headless.run.id} is missing`
    return (await this.follow(base)).gap
  }
}
