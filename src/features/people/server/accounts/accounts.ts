import { idOf, type PersonRecord, type TokenFile } from '../../../../server/tokens/schema.ts'
import { foldedName } from '../../../../server/tokens/token-file.ts'
import type { AccountState } from './state.ts'

const MAX_USED_IDS = 500_000

/** A token file and its state during one edit. Commands and the admin API change users by the same methods. */
export class Accounts {
  file: TokenFile
  readonly #usedIds: Set<string>

  constructor(file: TokenFile, state: AccountState) {
    this.file = file
    this.#usedIds = new Set([...state.usedIds, ...this.people.map(idOf)])
  }

  get people(): readonly PersonRecord[] {
    return this.file.people ?? []
  }

  get state(): AccountState {
    return { usedIds: [...this.#usedIds] }
  }

  named(name: string): PersonRecord | undefined {
    const key = foldedName(name)
    return this.people.find((person) => foldedName(person.name) === key)
  }

  /** Adds a user. Without an `id`, they get one that nobody has had. */
  add(record: PersonRecord): PersonRecord {
    const id = record.id ?? this.#unusedId(record.name)
    if (this.#usedIds.add(id).size > MAX_USED_IDS)
      throw new Error(`${MAX_USED_IDS} user ids are used; delete the oldest from its .state file`)
    const person = withId(record, id)
    this.file = { ...this.file, people: [...this.people, person] }
    return person
  }

  /** Replaces the given fields, and keeps the id. */
  change(person: PersonRecord, fields: Partial<Omit<PersonRecord, 'id'>>): PersonRecord {
    const changed = withId({ ...person, ...fields }, idOf(person))
    const people = this.people.map((each) => (each === person ? changed : each))
    this.file = { ...this.file, people }
    return changed
  }

  remove(person: PersonRecord): void {
    this.file = { ...this.file, people: this.people.filter((each) => each !== person) }
  }

  #unusedId(name: string): string {
    // An id is a segment of paths and URLs, which the dots can't be.
    const taken = new Set(['.', '..', ...this.#usedIds].map(foldedName))
    if (!taken.has(foldedName(name))) return name
    // A token's name is its holder's id.
    for (const token of this.file.tokens ?? []) taken.add(foldedName(token.name))
    let number = 2
    while (taken.has(foldedName(`${name}-${number}`))) number++
    return `${name}-${number}`
  }
}

/** Omits an id that equals the name, so that release 0.3.0 can still read the record. */
function withId(person: PersonRecord, id: string): PersonRecord {
  return { ...person, id: id === person.name ? undefined : id }
}
