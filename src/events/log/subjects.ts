import { type RecordChange, type Records, segment, under } from './records.ts'

const BY_SUBJECT = 'subject/by/'
/** The record that names the indexed member. */
const MEMBER = 'subject/of'
/** Characters of a subject; events of longer ones have none. */
export const SUBJECT_MAX = 256
/** Events that are read or written in one step while the index is made anew. */
const BATCH = 1_000

/** The subject of an event: its member of that name, if this is a text or a number. */
export function subjectOf(text: string, member: string): string | undefined {
  const event = JSON.parse(text) as unknown
  if (typeof event !== 'object' || event === null || !Object.hasOwn(event, member)) return undefined
  const value = (event as Readonly<Record<string, unknown>>)[member]
  const subject = typeof value === 'number' ? String(value) : value
  const isSound = typeof subject === 'string' && subject.length <= SUBJECT_MAX
  return isSound ? subject : undefined
}

/** The keys of the events in a log by their subject, so that the history of one costs its own length only. */
export class SubjectIndex {
  readonly #records: Records
  readonly #member: string

  constructor(records: Records, member: string) {
    this.#records = records
    this.#member = member
  }

  /** Makes the index anew unless it is of this member. @param events prefix of the records of events */
  async open(events: string): Promise<void> {
    if (this.#records.get(MEMBER) === this.#member) return
    await this.#records.write([{ key: MEMBER }])
    for await (const batch of this.#pages(BY_SUBJECT)) {
      await this.#records.write(batch.map(([key]) => ({ key })))
    }
    for await (const batch of this.#pages(events)) {
      const changes = batch.flatMap(([key, text]) => this.changes(key.slice(events.length), text))
      if (changes.length > 0) await this.#records.write(changes)
    }
    await this.#records.write([{ key: MEMBER, value: this.#member }])
  }

  /** Returns the index changes for storing or deleting an event. */
  changes(key: string, text: string, isDropped = false): RecordChange[] {
    const subject = subjectOf(text, this.#member)
    if (subject === undefined) return []
    return [{ key: `${folderOf(subject)}${key}`, ...(!isDropped && { value: '' }) }]
  }

  /** Keys of the events of a subject, in order. */
  async keys(subject: string, from: string, below: string, limit: number): Promise<string[]> {
    const folder = folderOf(subject)
    const range = { from: folder + from, below: folder + below, limit }
    return (await this.#records.range(range)).map(([key]) => key.slice(folder.length))
  }

  async *#pages(prefix: string) {
    const { below } = under(prefix)
    for (let from = prefix; ;) {
      const batch = await this.#records.range({ from, below, limit: BATCH })
      const last = batch.at(-1)
      if (last === undefined) return
      yield batch
      from = `${last[0]}\0`
    }
  }
}

function folderOf(subject: string): string {
  return `${BY_SUBJECT}${segment(subject)}/`
}
