import { skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { isExpired } from '../peers/attempt.ts'
import type { Nodes } from './nodes.ts'
import { subjectOf } from '../log/subjects.ts'
import { planRepair } from '../placement/census.ts'
import type { ReplicaPlaces } from '../placement/replica-places.ts'
import { sameEvent } from '../peers/storage.ts'
import { walk, type Held, type WalkedRow } from './walk.ts'

/** An event as it is read back. */
export interface StoredEvent {
  readonly key: string
  readonly event: unknown
}

/** An event as it is stored: its JSON text. */
export interface StoredText {
  readonly key: string
  readonly text: string
}

/** Options of a scan. */
export interface ScanOptions {
  /** First key, inclusive; default: the first one there is. */
  readonly from?: string | undefined
  /** Key before which to stop; default: none. */
  readonly to?: string | undefined
  /**
   * Nodes that may be out of reach. One more ends the scan with an error, as it could miss events.
   * Default: one less than the copies an acknowledgement stands for, so that nothing that was
   * acknowledged is missed.
   */
  readonly maxUnreachable?: number | undefined
  /** Only events of this subject; for nodes with the option `subject`. */
  readonly subject?: string | undefined
}

/** Reports nodes that hold different events under one key. */
type ReportConflict = (key: string, nodes: readonly string[]) => void

/** The answers of all nodes that were asked for one event. */
interface Census {
  readonly text: string | undefined
  readonly holders: readonly string[]
  /** Nodes that answered without the event, in order of preference. */
  readonly lacking: readonly string[]
  /** Nodes that did not answer. */
  readonly unknown: readonly string[]
  readonly conflict: boolean
}

/** An event to look for, and the nodes to ask. */
interface Inquiry {
  readonly key: string
  readonly replicationFactor: number
  /** Every node, those that should have the event first. */
  readonly ids: readonly string[]
  /** Gets the first text, as early as it is there. */
  readonly found: (text: string) => void
}

/** Asks the intended nodes for an event, and all others too if one of these lacks it. */
async function askAround(nodes: Nodes, inquiry: Inquiry): Promise<Census> {
  const { ids, replicationFactor } = inquiry
  const down = new Set(nodes.all().down)
  const up = ids.filter((id) => !down.has(id))
  const answers = await ask(nodes, up.slice(0, replicationFactor), inquiry)
  if (answers.some(({ text }) => text === undefined)) {
    answers.push(...(await ask(nodes, up.slice(replicationFactor), inquiry)))
  }
  const held = answers.filter((answer): answer is { id: string; text: string } => {
    return typeof answer.text === 'string'
  })
  const text = held[0]?.text
  return {
    text,
    holders: held.map(({ id }) => id),
    lacking: answers.filter((answer) => answer.text === undefined).map(({ id }) => id),
    unknown: [...answers.filter((answer) => answer.text === null).map(({ id }) => id), ...down],
    conflict: held.some((other) => !sameEvent(text as string, other.text)),
  }
}

/** Without text: the node doesn't have it; `null`: it did not answer. */
type Answered = { readonly id: string; readonly text: string | undefined | null }

function ask(nodes: Nodes, ids: readonly string[], inquiry: Inquiry): Promise<Answered[]> {
  return Promise.all(
    ids.map((id) =>
      nodes.get(id, inquiry.key).then(
        (text) => {
          if (text !== undefined) inquiry.found(text)
          return { id, text }
        },
        () => ({ id, text: null }),
      ),
    ),
  )
}

export interface ReaderHost {
  readonly nodes: Nodes
  readonly replicationFactor: number
  readonly pageRows: number
  /** Member of events that names their subject. */
  readonly subject: string | undefined
  /** The least number of copies of an acknowledged event. */
  readonly leastCopies: number
  /** Every known node, best first for the key. */
  readonly rankedNodes: (key: string) => readonly string[]
  readonly places: ReplicaPlaces
  readonly conflict: ReportConflict
  /** Puts an event on the list of under-replicated ones. */
  list(key: string, holders: readonly string[], reason: string): Promise<void>
}

/** Reads events from the nodes of the cluster, and copies them to nodes that lack them. */
export class Reader {
  readonly #host: ReaderHost

  constructor(host: ReaderHost) {
    this.#host = host
  }

  /**
   * Reads one event, and copies it to nodes that should have it and don't.
   * @param found called as soon as there is an answer; copying goes on until the promise is fulfilled
   * @throws SKERRY_EVENTS_INCOMPLETE
   */
  async get(key: string, found: (text: string | undefined) => void): Promise<void> {
    const { nodes, replicationFactor, leastCopies, rankedNodes, places } = this.#host
    const asked = await askAround(nodes, { key, replicationFactor, ids: rankedNodes(key), found })
    const { text, holders, unknown } = asked
    if (text === undefined) {
      nodes.assertKnown()
      if (unknown.length < leastCopies) found(undefined)
      else throw skerryError('EVENTS_INCOMPLETE', unknown.join(', '))
    } else if (asked.conflict) {
      this.#host.conflict(key, holders)
    } else {
      const rule = places.ruleFor(key, holders)
      const { copies } = planRepair({ ...asked, replicationFactor }, rule)
      const made = await Promise.allSettled(copies.map((id) => nodes.put(id, { key, text })))
      const failed = copies.filter((_id, index) => isFailure(made[index]))
      if (failed.length === 0) return
      await this.#host.list(key, holders, `no copy could be made on ${failed.join(', ')}`)
    }
  }

  /**
   * The events of the whole cluster in key order, each once.
   * @throws SKERRY_EVENTS_INCOMPLETE when more nodes are out of reach than the scan may miss
   */
  async *scan(options: ScanOptions): AsyncGenerator<readonly StoredText[], void> {
    const { nodes, pageRows, leastCopies, conflict } = this.#host
    const { from = '', to, maxUnreachable = leastCopies - 1 } = options
    const { subject } = options
    const isWanted = this.#filterBy(subject)
    if (options.maxUnreachable === undefined) nodes.assertKnown()
    const { sources, down } = nodes.all()
    const missed = new Set<string>()
    const unreachable = (id: string, cause?: unknown) => {
      missed.add(id)
      if (missed.size <= maxUnreachable) return
      throw skerryErrorFrom(cause, 'EVENTS_INCOMPLETE', [...missed].join(', '))
    }
    for (const id of down) unreachable(id)
    const range = { from, below: to, limit: pageRows, subject }
    for await (const batch of walk(sources, { ...range, unreachable })) {
      yield batch.map((row) => ({ key: row.key, text: agreedText(row, conflict) })).filter(isWanted)
    }
  }

  /** Nodes without an index answer with events of other subjects too. */
  #filterBy(subject: string | undefined): (event: StoredText) => boolean {
    const { subject: member } = this.#host
    if (subject === undefined) return () => true
    if (member !== undefined) return ({ text }) => subjectOf(text, member) === subject
    throw skerryError(
      'OPTION_INVALID',
      'subject',
      subject,
      'set the option subject of events first',
    )
  }
}

/** A node that has dropped the event does not lack it. */
function isFailure(made: PromiseSettledResult<void> | undefined): boolean {
  return made?.status === 'rejected' && !isExpired(made.reason)
}

/** Returns the holders' text. In a conflict, every reader picks the same one. */
function agreedText({ key, holders }: WalkedRow, conflict: ReportConflict): string {
  const [first, ...others] = holders as readonly [Held, ...Held[]]
  if (others.every(({ value }) => value === first.value)) return first.value
  const texts = holders.map(({ value }) => value).sort()
  const [text] = texts as [string, ...string[]]
  if (!texts.every((other) => sameEvent(text, other))) {
    conflict(
      key,
      holders.map(({ id }) => id),
    )
  }
  return text
}
