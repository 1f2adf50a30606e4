import { type Member, probeUrl } from '../member.ts'
import type { ProbeOutcome } from './detector.ts'

export interface ProbeResult {
  readonly outcome: ProbeOutcome
  readonly status?: number
  /** Milliseconds until the response or the failure. */
  readonly tookMs: number
  readonly reason?: string
  /** The id of the Skerry node that answered, if it named one. */
  readonly node?: string
}

/** Runs health checks. The simulator has its own implementation. */
export interface Prober {
  /**
   * Runs one health check. Resolves within `timeoutMs`, and never rejects. A check interrupted by `close` counts as
   * failed.
   */
  probe(url: string, timeoutMs: number): Promise<ProbeResult>
  close(): void
}

/**
 * Runs the health check of a member. It fails if another member with the same check answers, as a new machine at the
 * address of a dead one does. Any other id passes, since a node may be registered under a name of the caller's choice.
 */
export async function checkMember(
  prober: Prober,
  member: Member,
  members: ReadonlyMap<string, Member>,
  timeoutMs: number,
): Promise<ProbeResult> {
  const result = await prober.probe(probeUrl(member), timeoutMs)
  const other = result.node === undefined ? undefined : members.get(result.node)
  if (other === undefined || other.id === member.id || other.path !== member.path) return result
  return { ...result, outcome: 'missed', reason: `the member '${other.id}' answers at its address` }
}
