import type { Member } from '../member.ts'
import type { View } from './view.ts'

/** The members that a process knows, and the state of the registry that listed them. */
export interface SavedRoster {
  /** The registry's `life`; empty if no registry lists all of these members. */
  readonly life: string
  readonly version: number
  readonly members: readonly Member[]
}

/** Distinguishes members that have left from members that the registry has lost. Keeps lost ones until re-added. */
export class Roster {
  #life = ''
  #version = 0
  #members: ReadonlyMap<string, Member> = new Map()
  #lost: readonly Member[] = []

  /** The registry's members, and those that it has lost. */
  get members(): ReadonlyMap<string, Member> {
    return this.#members
  }

  get lost(): readonly Member[] {
    return this.#lost
  }

  get saved(): SavedRoster {
    const life = this.#lost.length > 0 ? '' : this.#life
    return { life, version: this.#version, members: [...this.#members.values()] }
  }

  /** Loads the members that an earlier run of this process saved. They get no work until they answer. */
  recall({ life, version, members }: SavedRoster): void {
    this.#life = life
    this.#version = version
    this.#members = new Map(members.map((member) => [member.id, { ...member, ready: false }]))
  }

  follow({ version, members }: View, life = 'unknown'): void {
    const hasForgotten = life !== this.#life || version < this.#version
    const expected = hasForgotten ? [...this.#members.values()] : this.#lost
    this.#lost = expected.filter(({ id }) => !members.has(id))
    const lost = this.#lost.map((member) => [member.id, member] as const)
    this.#members = lost.length > 0 ? new Map([...members, ...lost]) : members
    this.#life = life
    this.#version = version
  }
}
