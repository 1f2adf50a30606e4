import { type Member, workforceOf } from '../member.ts'
import type { Session } from '../registry/registry.ts'
import type { Replica } from '../view/replica.ts'
import type { Draft, View } from '../view/view.ts'

export function workersOf(sessions: readonly Session[]): Set<string> {
  return new Set(sessions.map(({ worker }) => worker))
}

/** Records which cluster members run a worker. The record is shared, so that all processes assign work alike. */
export class Workforce {
  readonly #replica: Replica

  constructor(replica: Replica) {
    this.#replica = replica
  }

  /**
   * Sets or clears the `hasWorker` flag in the shared records of the cluster's members.
   * @param working members with a worker
   * @param gone members that have lost their worker
   * @param term the leader's term, if the caller is the leader
   */
  async update(
    working: ReadonlySet<string>,
    gone: ReadonlySet<string> = new Set(),
    term?: number,
  ): Promise<void> {
    await this.#write((members) => withNewFlags(members, working, gone), term)
  }

  /** Sets the flag of the member `id`, whose worker has started, and of the other members with a session. */
  async enroll(id: string, sessions: readonly Session[]): Promise<void> {
    const restarted = ({ workerStopped: _, ...member }: Member): Member => member
    await this.#write((members) => {
      const all = members.map((member) => (member.id === id ? restarted(member) : member))
      return withNewFlags(all, workersOf(sessions), new Set())
    })
  }

  /**
   * Clears `hasWorker` of the member `id`, whose worker is stopping or cut off, if another worker can run its slots.
   * @param isStopping returns true for other members whose workers are known to stop too
   */
  async withdraw(id: string, isStopping: (id: string) => boolean): Promise<void> {
    const draft = ({ members }: View): Draft | undefined => {
      const own = members.get(id)
      const hasSuccessor = this.hasSuccessor(id, isStopping)
      if (!own?.hasWorker || !hasSuccessor || this.#replica.head?.recovering) return undefined
      return { members: [{ ...own, hasWorker: false, workerStopped: true }] }
    }
    if (draft(this.#replica.view)) await this.#replica.change(draft)
  }

  /** True if the worker of a member other than `id` can take slots. */
  hasSuccessor(id: string, isStopping: (id: string) => boolean): boolean {
    return workforceOf(this.#replica.view.members.values()).some(
      (one) => one.hasWorker && one.id !== id && !isStopping(one.id),
    )
  }

  async #write(changesOf: (members: Member[]) => Member[], term?: number): Promise<void> {
    const draft = (view: View): Draft | undefined => {
      const changed = changesOf([...view.members.values()])
      return changed.length > 0 ? { members: changed } : undefined
    }
    if (draft(this.#replica.view)) await this.#replica.change(draft, term)
  }
}

function withNewFlags(
  members: Iterable<Member>,
  working: ReadonlySet<string>,
  gone: ReadonlySet<string>,
): Member[] {
  const changed: Member[] = []
  for (const member of members) {
    const { id, hasWorker = false } = member
    // A stopping worker keeps its session until its last job has returned.
    if (!hasWorker && working.has(id) && !member.workerStopped)
      changed.push({ ...member, hasWorker: true })
    if (hasWorker && gone.has(id)) changed.push({ ...member, hasWorker: false })
  }
  return changed
}
