import { type MemberInput, newMember } from '../../cluster/member.ts'
import type { SavedRoster } from '../../cluster/view/roster.ts'
import { Records } from '../log/records.ts'
import type { Engine } from '../../store/engine.ts'

const LATEST = 'latest'
const LIFE = 'life'
const VERSION = 'version'
const REFILLING = 'refilling'
const FORMER = 'former'

const MAX_FORMER = 100

type Located = Pick<MemberInput, 'id' | 'address' | 'port'>

/** Persists the last known cluster members, for a start while the registry is unreachable or has lost them. */
export class KnownMembers {
  readonly #records: Records

  constructor(engine: Engine) {
    this.#records = new Records(engine, 'members/')
  }

  /** Returns the saved members, all as alive; undefined if none were saved. */
  read(): SavedRoster | undefined {
    const text = this.#records.get(LATEST)
    if (text === undefined) return undefined
    // A stored list may lack the paths of its members, its life and its version.
    const members = (JSON.parse(text) as MemberInput[]).map((member) =>
      newMember({ path: '/readyz', ...member }, 0),
    )
    const version = Number(this.#records.get(VERSION) ?? 0)
    return { members, version, life: this.#records.get(LIFE) ?? '' }
  }

  /** Saves the members. A change of their health alone costs no write. */
  async keep({ life, version, members }: SavedRoster): Promise<void> {
    const text = JSON.stringify(
      members.map(({ id, address, port, path, zone, region, weight, meta, keepsEvents }) => {
        return { id, address, port, path, zone, region, weight, meta, keepsEvents }
      }),
    )
    const records = this.#records
    const isSame = text === records.latest(LATEST) && life === records.latest(LIFE)
    if (isSame && version >= Number(records.latest(VERSION))) return
    const former = this.#located.filter(({ id }) => !members.some((member) => member.id === id))
    await records.write([
      { key: LATEST, value: text },
      { key: FORMER, value: JSON.stringify(former.slice(0, MAX_FORMER)) },
      { key: LIFE, value: life },
      { key: VERSION, value: String(version) },
      { key: REFILLING, value: String(this.isRefilling) },
    ])
  }

  /** Finds the address of a member, or of one that has left lately. */
  locate(id: string): Located | undefined {
    return this.#located.find((member) => member.id === id)
  }

  /** The current members, and then the former ones, from the latest to leave. */
  get #located(): Located[] {
    return [LATEST, FORMER]
      .flatMap((key) => JSON.parse(this.#records.latest(key) ?? '[]') as Located[])
      .map(({ id, address, port }) => ({ id, address, port }))
  }

  /** True if the disk is new or was rolled back, and no sweep has reached all members since. */
  get isRefilling(): boolean {
    const saved = this.#records.latest(REFILLING)
    return saved === undefined ? this.#records.latest(LATEST) === undefined : saved === 'true'
  }

  async setRefilling(isRefilling: boolean): Promise<void> {
    await this.#records.write([{ key: REFILLING, value: String(isRefilling) }])
  }
}
