import type { Member, MemberStatus } from './member.ts'
import type { Head } from './registry/registry.ts'
import type { View } from './view/view.ts'
import type { JobsStatus } from './work/job-health.ts'

export interface NodeHealth {
  readonly status: MemberStatus
  /** False while the member's health check returns 503. */
  readonly ready: boolean
  readonly draining: boolean
  /** The number of consecutive failed health checks. */
  readonly failures: number
  /** True from a graceful shutdown until the member returns. */
  readonly stopped?: boolean
  readonly awaySinceMs?: number
}

export interface ClusterStatus {
  readonly id: string
  /** The leading monitor's id; empty while there is no leader. */
  readonly leader: string
  readonly term: number
  readonly version: number
  /**
   * True for a little over one lease period after the cluster's registry restarts. Workers get no new work during that
   * time.
   */
  readonly recovering: boolean
  readonly members: readonly (Member & { readonly slots: number })[]
  /** The jobs of this process. Absent unless it has created a worker. */
  readonly jobs?: JobsStatus
}

export function healthOf(member: Member): NodeHealth {
  const { status, ready, draining, failures, stopped, awaySinceMs } = member
  const away = { ...(stopped && { stopped }), ...(awaySinceMs !== undefined && { awaySinceMs }) }
  return { status, ready, draining, failures, ...away }
}

export function statusOf(id: string, view: View, head: Head | undefined): ClusterStatus {
  const slots = new Map<string, number>()
  for (const owner of view.owners) slots.set(owner, (slots.get(owner) ?? 0) + 1)
  return {
    id,
    leader: head?.leadership.monitor ?? '',
    term: head?.leadership.term ?? 0,
    version: view.version,
    recovering: head?.recovering ?? false,
    members: sorted(view).map((member) => ({ ...member, slots: slots.get(member.id) ?? 0 })),
  }
}

export function sorted({ members }: Pick<View, 'members'>): Member[] {
  return [...members.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
}
