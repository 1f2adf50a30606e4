import { LOSS_WINDOW_MS } from '../../core/fleet/report.ts'
import { intersect } from '../../core/path.ts'
import type { FleetStatus } from './survey.ts'
import { counted, countOf, listed, spanOf } from '../../core/fleet/words.ts'

// deploy/alerts.yaml has the same thresholds.

/** A link flaps if it is lost this many times within the window. */
export const FLAPPING_LOSSES = 5

/** A link is slow if its peer lags for this long. */
export const SLOW_MS = 300_000

/** Free space is low if it is below both limits. */
const LOW_SHARE = 0.1
const LOW_BYTES = 1e9

/** Matches link errors that a retry can't fix. */
const AUTH_FAILURE = /server response: 40[13]|SKERRY_NODE_ID_FOREIGN|the peer is not trusted/

/** Finds storage, link and index problems of the queried node. Other nodes' reports lack these details. */
export function troublesOf(status: FleetStatus) {
  return [
    ...[unready, lostWrites, lowSpace, unreadFiles].flatMap((find) => find(status) ?? []),
    ...status.sync.peers.flatMap((peer) => poorLink(peer) ?? []),
    ...missingRights(status),
    ...indexTroubles(status),
  ]
}

function unready({ id, ready = true, disk = 'ok' }: FleetStatus) {
  if (ready || disk !== 'ok') return undefined
  return {
    ...({ kind: 'not-ready', urgency: 'now', node: id, action: 'What to check' } as const),
    says: 'runs, but is not ready for requests.',
    advice: 'It is about to stop, or its Redis is out of reach or takes no writes.',
  }
}

function lostWrites({ id, lostWrites: loss }: FleetStatus) {
  if (loss === undefined) return undefined
  return {
    ...({ kind: 'lost-writes', urgency: 'now', node: id, action: 'What to do' } as const),
    says: `has lost acknowledged writes: ${loss}.`,
    advice:
      'Linked nodes send back what they have. Take the rest from a backup, then restart the node to clear this.',
  }
}

function lowSpace({ id, space, disk = 'ok' }: FleetStatus) {
  if (space === undefined || disk !== 'ok') return undefined
  const { freeBytes, usedBytes } = space
  if (freeBytes >= Math.min(LOW_BYTES, LOW_SHARE * (freeBytes + usedBytes))) return undefined
  return {
    ...({ kind: 'space-low', urgency: 'later', node: id, action: 'What to do' } as const),
    says: `has only ${countOf(Math.floor(freeBytes / 1e6))} MB left for its data.`,
    advice: 'Make room before it has to refuse writes.',
  }
}

function unreadFiles({ id, accessErrors = [] }: FleetStatus) {
  if (accessErrors.length === 0) return undefined
  return {
    ...({ kind: 'access-files', urgency: 'later', node: id, action: 'What to check' } as const),
    says: `can’t read ${counted(accessErrors.length, 'file')} of tokens, keys or certificates.`,
    advice: `It goes on with what it read before. ${accessErrors[0]}`,
  }
}

function poorLink(peer: FleetStatus['sync']['peers'][number]) {
  const { peer: node, forgotten, recentLosses = 0, lateMs = 0 } = peer
  const about = { urgency: 'later', node, action: 'What to check' } as const
  if (recentLosses >= FLAPPING_LOSSES && !forgotten) {
    return {
      ...({ ...about, kind: 'flapping' } as const),
      says: `has lost its link ${countOf(recentLosses)} times in ${spanOf(LOSS_WINDOW_MS)}.`,
      advice:
        'Check its line, the timeouts of proxies, and whether it restarts. The log has each reason.',
    }
  }
  if (lateMs < SLOW_MS) return undefined
  return {
    ...({ ...about, kind: 'slow' } as const),
    says: `is linked, but has not caught up for ${spanOf(lateMs, 1)}.`,
    advice: 'After a long absence this passes. Otherwise more is written than its line carries.',
  }
}

function missingRights({ id, sync }: FleetStatus) {
  const about = { kind: 'no-rights', urgency: 'now', node: id, action: 'What to check' } as const
  const refusals = sync.waiting
    .filter(({ lastError = '' }) => AUTH_FAILURE.test(lastError))
    .map(({ url, peer = url, lastError }) => ({
      ...{ ...about, says: `is not let in by ${peer}.` },
      advice: `Check the token or the cluster secret on both sides. The last attempt failed: ${lastError}`,
    }))
  const gaps = sync.links.flatMap(({ peer, bounded, keys = [], unshared = [] }) => {
    if (!bounded) return []
    const left = unshared.filter((key) => !keys.some((shared) => intersect(key, shared)))
    if (left.length === 0) return []
    return {
      ...{ ...about, says: `may not send ${listed(left)} to ${peer}: these entries stay here.` },
      advice: `Give its token the rights at ${peer} and share the key there, or stop sharing it here.`,
    }
  })
  return [...refusals, ...gaps]
}

/** Finds duplicates of unique members, and indexes that are out of use. */
function indexTroubles({ indexes = [] }: FleetStatus) {
  const item = { kind: 'index', urgency: 'later', node: undefined } as const
  return indexes.flatMap(({ pattern, state, error, duplicateCount, duplicates: [first] }) => {
    if (first !== undefined) {
      return {
        ...{ ...item, action: 'See which' },
        says: `${pattern} has ${counted(duplicateCount, 'duplicate value')}: ${listed(first.paths)} have the same ${first.member}.`,
        advice: 'Change or delete all of these entries but one.',
      }
    }
    if (state !== 'too-large' && state !== 'failed') return []
    return {
      ...{ ...item, action: 'See why' },
      says: `The index of ${pattern} is out of use: ${error ?? 'it does not fit into memory'}.`,
      advice:
        state === 'failed'
          ? 'The next query builds it again.'
          : 'Index fewer members, or raise --max-old-space-size of Node, and restart.',
    }
  })
}
