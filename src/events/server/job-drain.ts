import type { Cluster } from '../../cluster/cluster.ts'
import type { Member } from '../../cluster/member.ts'
import { SkerryError } from '../../core/errors.ts'

/** Keeps jobs off a member that is being decommissioned, since it refuses their puts. */
export class JobDrain {
  readonly #id: string
  readonly #cluster: () => Cluster
  /** False for a drain by the operator, which outlasts a cancelled decommission. */
  #isOwnDrain = false

  constructor(id: string, cluster: () => Cluster) {
    this.#id = id
    this.#cluster = cluster
  }

  get hasWorker(): boolean {
    return this.#member?.hasWorker === true
  }

  /** Resolves once the jobs have moved, or at once if no other member can take them. */
  async begin(): Promise<void> {
    this.#isOwnDrain ||= this.#member?.draining === false
    try {
      await this.#cluster().drain(this.#id)
    } catch (error) {
      if (!(error instanceof SkerryError) || error.code !== 'SKERRY_DRAIN_IMPOSSIBLE') throw error
    }
  }

  /** Lets the member take jobs again, unless it has left or is stopping. A waiting {@link begin} then fails. */
  async undo(): Promise<void> {
    const member = this.#isOwnDrain ? this.#member : undefined
    if (!member?.draining || member.stopped) return
    await this.#cluster().join(member)
    this.#isOwnDrain = false
  }

  get #member(): Member | undefined {
    return this.#cluster()
      .members()
      .find(({ id }) => id === this.#id)
  }
}
