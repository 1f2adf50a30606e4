import { stampOf } from '../../core/entry.ts'
import type { HybridClock } from '../../core/hlc.ts'
import { DriftSurvey } from '../../store/clock/drift.ts'
import type { Group } from '../../store/commit/group.ts'
import { prefixRange } from '../../store/layout.ts'
import type { Knowledge } from '../../store/commit/replaced.ts'
import { mayLower } from '../../store/clock/restamp.ts'
import type { Commit } from '../../store/store.ts'
import type { Work } from './attempt.ts'
import { type Keyspace, parseHeld } from './keyspace.ts'

export interface RestampHost {
  readonly keyspace: Keyspace
  readonly clock: HybridClock
  watch(listener: (commit: Commit) => void): () => void
  readonly knowledge: Pick<Knowledge, 'nodeId' | 'acknowledged'>
  renew(mark: bigint): Promise<void>
  submit(work: Work<number>): Promise<number>
}

/**
 * Gives new timestamps, in order, to this node's unacknowledged versions that are dated too far in the future.
 * @returns the number of corrected versions
 */
export async function restamp(host: RestampHost): Promise<number> {
  const { clock, keyspace } = host
  if (!clock.isAhead(clock.mark)) return 0
  const survey = new DriftSurvey(clock)
  const stop = host.watch(({ changes }) => changes.forEach(({ entry }) => survey.note(entry)))
  try {
    for await (const chunk of keyspace.scan(prefixRange('e'))) {
      for (const [, value] of chunk) survey.note(parseHeld(value as Buffer).entry)
    }
    clock.lower(survey.highest)
    // Begins a new epoch to force a full repair, since a peer may have merged versions without acknowledging them.
    // Other servers learn the lowered mark with it.
    await host.renew(survey.highest)
    const run = (group: Group) => restampOwn(host, survey, group)
    return await host.submit({ paths: [...survey.ahead], fenced: true, run })
  } finally {
    stop()
  }
}

function restampOwn({ clock, knowledge }: RestampHost, survey: DriftSurvey, group: Group): number {
  for (const { entry } of group.records.values()) survey.note(entry)
  const own = [...survey.ahead]
    .flatMap((path) => group.held(path) ?? [])
    .filter((held) => clock.isAhead(stampOf(held.entry)) && mayLower(held, knowledge))
    .sort((a, b) => (stampOf(a.entry) < stampOf(b.entry) ? -1 : 1))
  for (const held of own) group.restamp(held)
  return own.length
}
