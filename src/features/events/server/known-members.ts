import type { EventMember } from '../members.ts'
import { Records } from '../log/records.ts'
import type { Engine } from '../../../store/engine.ts'

const LATEST = 'latest'

/** Persists the last known cluster members, so that the node can start while the registry is unreachable. */
export class KnownMembers {
  readonly #records: Records
  #kept: string | undefined

  constructor(engine: Engine) {
    this.#records = new Records(engine, 'members/')
    this.#kept = this.#records.get(LATEST)
  }

  /** Returns the saved members, all as alive since absent ones may be back. Undefined before the first join. */
  read(): EventMember[] | undefined {
    if (this.#kept === undefined) return undefined
    const members = JSON.parse(this.#kept) as EventMember[]
    return members.map((member) => ({ ...member, status: 'alive' }))
  }

  async keep(members: readonly EventMember[]): Promise<void> {
    const text = JSON.stringify(
      members.map(({ id, address, port, zone, region, weight }) => {
        return { id, address, port, zone, region, weight }
      }),
    )
    if (text === this.#kept) return
    this.#kept = text
    await this.#records.write([{ key: LATEST, value: text }])
  }
}
