import { skerryError } from '../../core/errors.ts'
import { type Records, segment, unsegment } from '../log/records.ts'
import { Progress } from './progress.ts'
import { FIRST_RUN, notesName, runAfter, type RunId } from './runs.ts'
import { formatRange, type SettledRange, SettledRanges } from './settled-ranges.ts'
import { lower } from './share.ts'
import { progressKeys } from './unread.ts'

/** Where notes are kept: on a majority of the members, or for an unshared consumer on this disk alone. */
export interface NoteStore {
  readonly progress: Progress
  /** Fetches the notes from `from` on. Afterwards, `progress` lacks none that was saved. */
  pull(from: string): Promise<void>
  save(notes: readonly string[]): Promise<void>
}

export interface NotedLetter {
  readonly key: string
  /** The run in which it was set aside. */
  readonly run: RunId
  readonly why: string
}

/** Begins each note. It is above all event keys, so the progress of the notes never counts an event as waiting. */
const PREFIX = 'r'
const PAGE_NOTES = 1_000
/** Escaped, this still fits into the longest key that members exchange. */
const MAX_WHY = 160

const lettersOf = (run: RunId): string => `${PREFIX}${run}/dead/`
const resetOf = (run: RunId): string => `${PREFIX}${run}/reset`
const runOf = (note: string): RunId => note.slice(PREFIX.length, note.indexOf('/'))

export function hasNotes(records: Records, name: string): boolean {
  return records.latest(progressKeys(notesName(name)).position) !== undefined
}

export function localNoteStore(records: Records, name: string): NoteStore {
  const progress = new Progress(records, name)
  return {
    progress,
    pull: () => progress.setCopyState(undefined),
    save: (notes) =>
      progress.add(
        notes.filter((note) => !progress.has(note)),
        [],
      ),
  }
}

/**
 * The dead letters and resets of a consumer, stored as the handled keys of a second progress. Its copies merge by
 * union, so a note is never changed:
 *
 *     rRUN/dead/KEY/WHY       the event was set aside
 *     rRUN/dead/KEY/          that is settled: it was delivered or discarded
 *     rRUN/dead/KEY0//BELOW   all dead letters after this one are settled, up to the note BELOW
 *     rRUN/reset              this run has begun
 *
 * Notes are pruned by the position of that progress, and behind an open dead letter by such a settled range. Both only
 * grow, and the notes that they cover are ignored, so a member that returns with pruned notes reopens nothing.
 */
export class Notes {
  readonly #name: string
  readonly #store: NoteStore
  readonly #progress: Progress
  #opening: Promise<void> | undefined
  #savedRun = FIRST_RUN

  constructor(name: string, store: NoteStore) {
    this.#name = name
    this.#store = store
    this.#progress = store.progress
  }

  /** @throws SKERRY_EVENTS_CONSUMER_BLOCKED, like all methods that need the other members */
  async pull(): Promise<void> {
    await this.#open()
    await this.#store.pull('')
  }

  async currentRun(): Promise<RunId> {
    await this.#open()
    await this.#store.pull(resetOf(this.#savedRun))
    const newest = await this.#progress.newestBelow('~')
    const run = newest === undefined ? FIRST_RUN : runOf(newest)
    // An interrupted reset may be on one disk only, and no member must begin a run that the others can miss.
    if (run > this.#savedRun) await this.#saveReset(run)
    return this.#savedRun
  }

  async reset(from: string): Promise<RunId> {
    const run = runAfter(await this.currentRun(), from)
    await this.#saveReset(run)
    return run
  }

  /** Lists the dead letters that are open according to this disk, by run and key. */
  async openLetters(): Promise<NotedLetter[]> {
    return (await this.#read()).open
  }

  /** @param isHandled tells whether another member has finished the event, so that the note is not needed */
  async setAside({ key, run, why }: NotedLetter, isHandled: () => boolean): Promise<void> {
    await this.#open()
    const note = `${lettersOf(run)}${key}/${segment(why.slice(0, MAX_WHY) || '?')}`
    await this.#store.save([note])
    const { ranges } = await this.#read()
    if (!(this.#isPruned(run, key) || ranges.has(note)) || isHandled()) return
    const cause = 'its dead letters belong to a later run; unless it was just reset, forget it'
    throw skerryError('EVENTS_CONSUMER_BLOCKED', this.#name, cause)
  }

  async settle(letters: readonly NotedLetter[]): Promise<void> {
    if (letters.length > 0)
      await this.#store.save(letters.map(({ key, run }) => `${lettersOf(run)}${key}/`))
  }

  /**
   * Deletes the notes of settled dead letters and of earlier resets.
   * @param handledBelow the run's position; only later events can still become dead letters
   */
  async prune(run: RunId, handledBelow: string, isStopped: () => boolean): Promise<void> {
    await this.pull()
    const { open, ranges } = await this.#read()
    const end = lettersOf(run) + handledBelow
    const starts = open.map((letter) => lettersOf(letter.run) + letter.key)
    const behindOpen = starts.map((start, at) => ({
      from: `${start}0`,
      below: lower(end, starts[at + 1] ?? end),
    }))
    await this.#pruneBelow(ranges.skip(lower(end, starts[0] ?? end)), isStopped)
    await this.#saveRanges(behindOpen, isStopped)
    await this.removeSettled(isStopped)
  }

  /** Deletes the notes in settled ranges from this disk. A member that does not run the consumer must do that too. */
  async removeSettled(isStopped: () => boolean): Promise<void> {
    const ranges = new SettledRanges()
    for await (const page of this.#readPages()) {
      if (isStopped()) return
      await this.#progress.remove(page.flatMap((note) => ranges.visit(note) ?? []))
    }
  }

  async #pruneBelow(below: string, isStopped: () => boolean): Promise<void> {
    const [oldest] = await this.#progress.list('', 1)
    if (oldest === undefined || oldest >= below || isStopped()) return
    await this.#progress.adopt({ key: below, isStart: false })
    await this.#progress.prune(isStopped)
  }

  /** Saves only the ranges that have notes in them. */
  async #saveRanges(ranges: readonly SettledRange[], isStopped: () => boolean): Promise<void> {
    const notes: string[] = []
    for (const range of ranges) {
      if (isStopped()) return
      // The notes of earlier ranges from the same place sort below this key.
      const [first] = await this.#progress.list(`${range.from}0`, 1)
      if (first !== undefined && first < range.below) notes.push(formatRange(range))
    }
    if (notes.length > 0 && !isStopped()) await this.#store.save(notes)
  }

  async #read(): Promise<{ open: NotedLetter[]; ranges: SettledRanges }> {
    const open: NotedLetter[] = []
    const ranges = new SettledRanges()
    let last = ''
    for await (const page of this.#readPages()) {
      for (const note of page) {
        if (ranges.visit(note) === note) continue
        const [, kind, key = '', why = ''] = note.split('/')
        const letter = note.slice(0, note.length - why.length)
        // The note that settles a dead letter comes first among its notes.
        if (kind === 'dead' && why !== '' && letter !== last)
          open.push({ key, run: runOf(note), why: unsegment(why) })
        last = letter
      }
    }
    // The position may have advanced meanwhile, and stands for the notes that were pruned.
    return { open: open.filter(({ key, run }) => !this.#isPruned(run, key)), ranges }
  }

  async *#readPages(): AsyncGenerator<string[], void> {
    await this.#open()
    for (let from = this.#progress.position; ;) {
      const page = await this.#progress.list(from, PAGE_NOTES)
      yield page
      if (page.length < PAGE_NOTES) return
      from = `${page.at(-1)} `
    }
  }

  #isPruned(run: RunId, key: string): boolean {
    return `${lettersOf(run)}${key}/` < this.#progress.position
  }

  async #saveReset(run: RunId): Promise<void> {
    await this.#store.save([resetOf(run)])
    if (run > this.#savedRun) this.#savedRun = run
  }

  #open(): Promise<void> {
    return (this.#opening ??= this.#progress.open(PREFIX).catch((error: unknown) => {
      this.#opening = undefined
      throw error
    }))
  }
}
