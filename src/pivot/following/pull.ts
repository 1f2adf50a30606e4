import { pack, readCount, readStamp, readTuple, unpack } from '../../core/codec.ts'
import { type Entry, stampOf, tombstone } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import type { SequencedEntry } from '../../store/store.ts'
import { judgeAbsence, type PullRecord, type Verdict } from './absence.ts'
import { mergeNews } from '../protocol/collect.ts'
import type { PivotKey } from '../protocol/keys.ts'
import { isNews, type News, runOf } from '../protocol/news.ts'
import type { Outbox } from './outbox.ts'
import type { RemovedEntries } from './removed.ts'
import { Resends } from './resends.ts'
import type { Remote } from './remote.ts'
import { isSameWrite } from '../protocol/wire.ts'

/** What a puller works with. */
export interface PullerParts {
  readonly env: Env
  readonly key: PivotKey
  readonly remote: Remote
  /** The leader's name in the feed. */
  readonly leader: string
  readonly outbox: Outbox
  readonly removed: RemovedEntries
}

/**
 * Why a leader is looked at: somebody `reads` the key; the leader `told` that it has news, or a poll is due; or the node
 * fell `behind`, so what the leader holds decides what is sent.
 */
export type Occasion = 'read' | 'told' | 'behind'

/** A whole list of a Go leader, as it was last taken over. */
interface TakenList {
  readonly hash: string
  /** This store's sequence number after it. */
  readonly seq: number
}

/** What was known of the leader before it listed. */
interface Look {
  readonly lastEntry: bigint
  readonly cursor: number
  readonly memory: string | undefined
}

/** Fetches one key from its leader, and works out what is missing there. */
export class Puller {
  readonly #parts: PullerParts
  readonly #noteName: string
  #record: PullRecord | undefined
  /** Where the leader's feed was at the last pull, if it is a Skerry. */
  #place: string | undefined
  /** How often somebody wanted everything compared, and which of these a pull has done. */
  #wholes = 0
  #wholesDone = 0
  #refused = 0
  #rewinds = 0
  #taken: TakenList | undefined
  readonly #resends: Resends

  constructor(parts: PullerParts) {
    this.#parts = parts
    this.#resends = new Resends(parts.env)
    this.#noteName = `pivot/pull/${parts.leader} ${parts.key.path}`
  }

  async open(): Promise<void> {
    const notes = await this.#parts.key.store.notes(this.#noteName)
    const note = notes.find(({ name }) => name === this.#noteName)
    if (note === undefined) return
    const [lastEntry, seq, cursor, rewound, memory] = readTuple(unpack(note.value), 'pull')
    this.#record = {
      lastEntry: readStamp(lastEntry, 'last entry'),
      seq: readCount(seq, 'sequence'),
      cursor: readCount(cursor, 'cursor'),
      rewound: rewound === true,
      memory: typeof memory === 'string' ? memory : undefined,
    }
  }

  /** The leader's `lastEntry` at the last pull that was in order. */
  get lastEntry(): bigint | undefined {
    return this.#record?.lastEntry
  }

  /** True while what a rewound leader lost is pushed again. */
  get isRewound(): boolean {
    return this.#record?.rewound === true
  }

  /** How often this leader was found to have gone back, since the start. */
  get rewinds(): number {
    return this.#rewinds
  }

  /** Entries of the last list that could not be taken. */
  get refused(): number {
    return this.#refused
  }

  /** How long until something is due to be pushed again; Infinity if nothing is. */
  get resendMs(): number {
    return this.#resends.waitMs
  }

  /** Has the next pull compare everything, whatever was pulled before. */
  startOver(): void {
    this.#wholes++
  }

  /**
   * Takes over what is newer at the leader, if it has any news. A Skerry leader that can tell what came after the last
   * pull is the same process on the same history, so nothing else can be different there, whatever went wrong on the
   * way. The `lastEntry` of a Go leader is the highest time in its list, which an older write doesn't raise: so only
   * reads go by it.
   * @returns what the leader lists, if all of it was fetched
   */
  async pull(occasion: Occasion): Promise<ReadonlyMap<string, Entry> | undefined> {
    const { key, remote, outbox, env } = this.#parts
    // What is acknowledged later may be missing in a list made earlier.
    const { cursor } = outbox
    const wholes = this.#wholes
    const { lastEntry, place } = await remote.activity(key)
    const isTold = place !== undefined || occasion === 'read'
    const isKnown = isTold && this.#record?.lastEntry === lastEntry
    if (isKnown && occasion !== 'behind' && !this.isRewound) return undefined
    const look = { lastEntry, cursor, memory: await this.#memoryAt(place) }
    const hasGoneBack = this.isRewound || lastEntry < (this.#record?.lastEntry ?? 0n)
    const isWhole = hasGoneBack || wholes !== this.#wholesDone
    const told = await remote.list(key, isWhole ? undefined : this.#place)
    // Until all of it is taken over.
    this.#place = undefined
    if (isNews(told)) {
      await this.#take(told, look)
    } else {
      this.#refused = told.refused
      const hash = env.hash(told.text)
      const isSame = this.#taken?.hash === hash && this.#taken.seq === key.store.seq
      this.#taken = undefined
      if (!isSame || isWhole) await this.#compare(told.entries, look)
      if (this.#resends.isEmpty) this.#taken = { hash, seq: key.store.seq }
      this.#wholesDone = wholes
    }
    this.#place = place
    return isNews(told) ? undefined : told.entries
  }

  /** Which memory answers: of the Skerry leader at this place, or of a Go leader. */
  async #memoryAt(place: string | undefined): Promise<string | undefined> {
    return place === undefined ? this.#parts.remote.process() : runOf(place)
  }

  /** Takes over what a leader says is new; nothing is inferred from what it does not say. */
  async #take(news: News, { lastEntry, cursor, memory }: Look): Promise<void> {
    const { key, leader } = this.#parts
    const { entries, deleted } = news
    const lost = await mergeNews(key, [...entries.values()], leader)
    this.#resend(await this.#overruled(lost, cursor))
    const tombstones = [...deleted].map(([path, time]) => tombstone(path, time, ''))
    if (tombstones.length > 0) await key.store.merge(tombstones, { peer: leader })
    await this.#save({ lastEntry, cursor, memory, seq: key.store.seq, rewound: false })
  }

  /** Takes over what is newer in the whole list, and works out why something is missing there. */
  async #compare(listed: ReadonlyMap<string, Entry>, look: Look): Promise<void> {
    const { key, remote, leader, removed } = this.#parts
    const { lastEntry, cursor } = look
    // Before anything is merged: what is merged now can't be a witness of the past.
    const hasWitness = await this.#hasWitness(listed)
    const lost = await mergeNews(key, [...listed.values()], leader)
    const overruled = await this.#overruled(lost, cursor)
    const missing = await this.#missing(listed, cursor)
    // Whoever was asked before may have gone, and another one have listed.
    const memory =
      missing.length > 0 ? await this.#memoryAt((await remote.activity(key)).place) : look.memory
    const verdict = judgeAbsence(this.#record, {
      ...{ lastEntry, memory, hasWitness },
      listed: listed.size,
      missing: highest(missing),
    })
    if (verdict === 'deleted') await removed.remove(missing, leader)
    await this.#heed(verdict, look)
    // The oldest first, so that its lastEntry shows to other nodes that it lacks something, to the end.
    const oldestFirst = missing.sort((a, b) => (stampOf(a) < stampOf(b) ? -1 : 1))
    const lacked = verdict === 'deleted' ? [] : oldestFirst.map(({ path }) => path)
    this.#resend([...overruled, ...lacked])
  }

  async #heed(verdict: Verdict, { lastEntry, cursor, memory }: Look): Promise<void> {
    const before = this.#record
    const rewound = verdict === 'rewound'
    const seen = { lastEntry, seq: this.#parts.key.store.seq, cursor, rewound, memory }
    // What was seen before the leader went back is the measure until it has everything again.
    await this.#save(rewound && before !== undefined ? { ...before, rewound } : seen)
    if (rewound && before?.rewound !== true) this.#rewinds++
  }

  #resend(paths: readonly string[]): void {
    for (const path of this.#resends.due(paths)) this.#parts.outbox.pushAgain(path)
  }

  /** Finds what is newer here although the leader acknowledged it. */
  async #overruled(lost: readonly Entry[], cursor: number): Promise<string[]> {
    const { key, outbox, removed } = this.#parts
    const overruled: string[] = []
    for (const listed of lost) {
      const held = await key.store.placed(listed.path)
      if (held === undefined || !outbox.isAcknowledged(held, cursor)) continue
      const stamp = stampOf(held.entry)
      if (stamp === stampOf(listed) && (await removed.inferred(listed.path, stamp))) {
        // Its absence meant nothing: somebody has brought it back as it was. It beats the tombstone and no later write.
        await key.store.merge([{ ...listed, updated: stamp + 1n }], { peer: '' })
      } else {
        overruled.push(listed.path)
      }
    }
    return overruled
  }

  /** True if something listed is what the last pull listed, unchanged. */
  async #hasWitness(entries: ReadonlyMap<string, Entry>): Promise<boolean> {
    const record = this.#record
    if (record === undefined) return false
    const { key, outbox } = this.#parts
    for (const listed of entries.values()) {
      const held = await key.store.placed(listed.path)
      if (held === undefined || held.seq > record.seq) continue
      if (isSameWrite(held.entry, listed) && outbox.isAcknowledged(held, record.cursor)) return true
    }
    return false
  }

  /** What readers see here and the leader acknowledged, but does not list. */
  async #missing(listed: ReadonlyMap<string, Entry>, cursor: number): Promise<Entry[]> {
    const { key, outbox } = this.#parts
    const { entries } = await key.store.list(key.path)
    const missing: Entry[] = []
    for (const entry of entries) {
      if (listed.has(entry.path)) continue
      const held = await key.store.placed(entry.path)
      if (isShown(held, entry) && outbox.isAcknowledged(held, cursor)) missing.push(entry)
    }
    return missing
  }

  async #save(record: PullRecord): Promise<void> {
    const { lastEntry, seq, cursor, rewound, memory } = record
    const value = pack([lastEntry, seq, cursor, rewound, memory ?? null])
    await this.#parts.key.store.saveNotes([{ name: this.#noteName, value }])
    this.#record = record
  }
}

/** True if the newest version is the one that readers see. */
function isShown(held: SequencedEntry | undefined, shown: Entry): held is SequencedEntry {
  return held?.entry.data !== null && held !== undefined && stampOf(held.entry) === stampOf(shown)
}

function highest(entries: readonly Entry[]): bigint | undefined {
  let most: bigint | undefined
  for (const entry of entries) {
    const stamp = stampOf(entry)
    if (most === undefined || stamp > most) most = stamp
  }
  return most
}
