import type { Finding, OnlyHere } from '../../core/fleet/findings.ts'
import { spanOf } from '../../core/fleet/format.ts'

/** A shorter outage of a receiver, such as its deploy, is no finding. */
const FINDING_AFTER_MS = 300_000

export interface WebhookStatus {
  readonly name: string
  readonly path: string
  /** The rest of the URL may hold a secret. */
  readonly host: string
  /** The next change to send, with the time since it was written. */
  readonly oldest: { readonly path: string; readonly ageMs: number } | undefined
  readonly failure: { readonly cause: string; readonly durationMs: number } | undefined
  /** The time until the next attempt after a failure; undefined while one is under way. */
  readonly retryInMs?: number | undefined
  /** Likely mistakes in `where`, as long as it has matched no change since the node started. */
  readonly hints?: readonly string[] | undefined
  readonly gap: Gap | undefined
  /** True if the stored position is that of another path. */
  readonly needsReset: boolean
}

/** The changes that a webhook has yet to send. With `more`, the count is a lower bound. */
export interface Backlog {
  readonly count: number
  readonly more: boolean
}

/** The reasons why a receiver may differ from the node. */
export const GAP_CAUSES = {
  purged: 'deletes were purged before they could be sent',
  lost: 'the node was restored, or has lost data',
  renamed: 'a removed webhook of the same path had not caught up',
}

export type Gap = keyof typeof GAP_CAUSES

export function findingsOf(node: string, status: WebhookStatus): Finding[] {
  const { name, host, oldest, failure, gap, needsReset } = status
  const found: Omit<Finding, 'kind'>[] = []
  if (needsReset) {
    found.push({
      urgency: 'now',
      says: `sends nothing to the webhook '${name}', since its path has changed.`,
      advice: 'Reset it: --from start sends all entries again, and --from now only later changes.',
      command: `skerry webhook reset ${name} --from start`,
    })
  } else if (failure && failure.durationMs >= FINDING_AFTER_MS) {
    const next = oldest
      ? ` Its next change, of ${oldest.path}, is ${spanOf(oldest.ageMs, 1)} old.`
      : ''
    found.push({
      urgency: 'now',
      says: `can’t deliver the webhook '${name}' to ${host}: ${failure.cause}.${next}`,
      advice: `Fix the cause, and it continues. If the receiver refuses only this change, correct the entry, or give the change up with 'skerry webhook skip ${name}'.`,
      paths: [oldest?.path ?? status.path],
    })
  }
  if (gap) {
    found.push({
      urgency: 'later',
      says: `may differ from the receiver of the webhook '${name}': ${GAP_CAUSES[gap]}.`,
      advice: 'Sending continues. Compare the receiver with an export, then dismiss this finding.',
      command: `skerry webhook dismiss ${name}`,
    })
  }
  return found.map((finding) => ({ kind: 'webhook', node, ...finding }))
}

/** The position is not replicated, so no other node would send these changes. */
export function undelivered({ name, oldest, failure }: WebhookStatus): OnlyHere[] {
  const what = `undelivered changes of the webhook '${name}'`
  return oldest || failure ? [{ what, path: oldest?.path }] : []
}
