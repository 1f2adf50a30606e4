import { jsonKind } from '../../core/json.ts'
import { fieldJson } from '../../core/query/fields.ts'
import { type RecordChange, type Records, segment, under } from './records.ts'

const BY_SUBJECT = 'subject/by/'
/** The storage key under which the name of the indexed JSON field is saved. */
const MEMBER = 'subject/of'
/** Maximum length of an indexed value. Events with longer values are not indexed. */
const SUBJECT_MAX = 256

/**
 * Returns the value by which an event is indexed: its JSON field `member`, if that is a string or
 * number.
 */
export function subjectOf(text: string, member: string): string | undefined {
  // Extract only the field, since a whole event may take seconds to parse.
  const json = fieldJson(text, [member])
  if (json === undefined || !['string', 'number'].includes(jsonKind(json))) return undefined
  const value = JSON.parse(json) as unknown
  const subject = typeof value === 'number' ? String(value) : value
  const isValid = typeof subject === 'string' && subject.length <= SUBJECT_MAX
  return isValid ? subject : undefined
}

/**
 * A secondary index on one JSON field of the events (their "subject"), so that filtering by it
 * needs no full scan.
 */
export class SubjectIndex {
  readonly #records: Records
  readonly #member: string

  constructor(records: Records, member: string) {
    this.#records = records
    this.#member = member
  }

  /**
   * Rebuilds the index if it was built for another JSON field, or is incomplete.
   * @param events the storage key prefix of events
   */
  async open(events: string): Promise<void> {
    if (this.#records.get(MEMBER) === this.#member) return
    await this.#records.write([{ key: MEMBER }])
    for await (const batch of this.#records.pages(under(BY_SUBJECT))) {
      await this.#records.write(batch.map(([key]) => ({ key })))
    }
    for await (const batch of this.#records.pages(under(events))) {
      const changes = batch.flatMap(([key, text]) => this.changes(key.slice(events.length), text))
      if (changes.length > 0) await this.#records.write(changes)
    }
    await this.#records.write([{ key: MEMBER, value: this.#member }])
  }

  changes(key: string, text: string, isDropped = false): RecordChange[] {
    const subject = subjectOf(text, this.#member)
    if (subject === undefined) return []
    return [{ key: `${folderOf(subject)}${key}`, ...(!isDropped && { value: '' }) }]
  }

  async keys(subject: string, from: string, below: string, limit: number): Promise<string[]> {
    const folder = folderOf(subject)
    const range = { from: folder + from, below: folder + below, limit }
    return (await this.#records.range(range)).map(([key]) => key.slice(folder.length))
  }
}

/** Forces a rebuild of the subject index at its next use. Called when the log is opened without indexing. */
export async function invalidateSubjectIndex(records: Records): Promise<void> {
  if (records.get(MEMBER) !== undefined) await records.write([{ key: MEMBER }])
}

function folderOf(subject: string): string {
  return `${BY_SUBJECT}${segment(subject)}/`
}
