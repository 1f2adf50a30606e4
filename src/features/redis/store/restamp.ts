import { timestampOf } from '../../../core/entry.ts'
import { EVERYTHING } from '../../../core/path.ts'
import type { Group } from '../../../store/commit/group.ts'
import { patternRange } from '../../../store/layout.ts'
import { DriftSurvey, mayLower } from '../../../store/clock/restamp.ts'
import type { NodeServer } from './server.ts'

/**
 * Corrects the timestamps of local writes made while the clock ran ahead, keeping their order.
 * Writes that a peer has acknowledged stay as they are.
 * @returns the number of corrected versions
 */
export async function restamp(server: NodeServer): Promise<number> {
  const { clock, keyspace, follower } = server
  if (!clock.isAhead(clock.mark)) return 0
  const survey = new DriftSurvey(clock)
  const stop = follower.watch(({ changes }) => changes.forEach(({ entry }) => survey.note(entry)))
  try {
    for await (const chunk of keyspace.scan(patternRange(EVERYTHING))) {
      for (const [, value] of chunk) survey.note((await keyspace.decode(value as Buffer)).entry)
    }
    clock.lower(survey.highest)
    // Begins a new epoch to force a full repair, since a peer may have merged versions without acknowledging them.
    // Other servers learn the lowered mark with it.
    await server.renewEpoch(survey.highest)
    return await server.submitFenced(
      (group) => restampOwn(server, survey, group),
      [...survey.ahead],
    )
  } finally {
    stop()
  }
}

function restampOwn(server: NodeServer, survey: DriftSurvey, group: Group): number {
  const { clock } = server
  const knowledge = {
    nodeId: server.epochs.nodeId,
    acknowledged: (path: string, seq: number) => server.ledger.wasAcknowledged(path, seq),
  }
  for (const { entry } of group.records.values()) survey.note(entry)
  const own = [...survey.ahead]
    .flatMap((path) => group.held(path) ?? [])
    .filter(
      (stored) => clock.isAhead(timestampOf(stored.entry)) && mayLower(stored, knowledge, clock),
    )
    .sort((a, b) => (timestampOf(a.entry) < timestampOf(b.entry) ? -1 : 1))
  for (const stored of own) group.restamp(stored)
  return own.length
}
