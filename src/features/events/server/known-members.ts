import type { EventMember } from '../members.ts'
import { Records } from '../log/records.ts'
import type { Engine } from '../../../store/engine.ts'

const LATEST = 'latest'

/** Persists the last known cluster members, so that the node can start while the registry is unreachable. */
export class KnownMembers {
  readonly #records: Records

  constructor(engine: Engine) {
    this.#records = new Records(engine, 'members/')
  }

  /**
   * Returns the saved cluster members; undefined if none were saved. All count as alive until the cluster says
   * otherwise.
   */
  read(): EventMember[] | undefined {
    const text = this.#records.get(LATEST)
    if (text === undefined) return undefined
    const members = JSON.parse(text) as EventMember[]
    return members.map((member) => ({ ...member, status: 'alive' }))
  }

  async keep(members: readonly EventMember[]): Promise<void> {
    const text = JSON.stringify(
      members.map(({ id, address, port, zone, region, weight }) => {
        return { id, address, port, zone, region, weight }
      }),
    )
    if (text === this.#records.latest(LATEST)) return
    await this.#records.write([{ key: LATEST, value: text }])
  }
}
