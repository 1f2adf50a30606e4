import { excerpt } from './excerpt.ts'

export const eventErrors = {
  EVENTS_PEER_INVALID: {
    status: 400,
    message: (why: string) => `the peer can't be used: ${why}`,
  },
  EVENTS_WRONG_NODE: {
    status: 502,
    message: (expected: string, found: string) =>
      `the node '${excerpt(found)}' answers at the address of '${excerpt(expected)}'; if that one is gone for good, remove it`,
  },
  EVENTS_KEY_INVALID: {
    status: 400,
    message: (key: string) =>
      `'${excerpt(key)}' is not a key for an event; take one from generateKey()`,
  },
  EVENTS_KEY_OUT_OF_WINDOW: {
    status: 409,
    message: (key: string, from: string, below: string) =>
      `key '${key}' is outside the open intervals, which take keys from ${from} to before ${below}`,
  },
  EVENTS_EXPIRED: {
    status: 410,
    message: (key: string) =>
      `key '${excerpt(key)}' is older than the events are kept; its interval was dropped`,
  },
  EVENTS_LEVEL_INVALID: {
    status: 400,
    message: (level: string) =>
      `'${excerpt(level)}' is not a commit level; choose ONE, QUORUM, ALL, LOCAL_QUORUM or EACH_QUORUM`,
  },
  EVENTS_CONFLICT: {
    status: 409,
    message: (key: string) =>
      `key '${excerpt(key)}' is taken by another event; events don't change, put it under a new key`,
  },
  EVENTS_UNAVAILABLE: {
    status: 503,
    message: (live: number, level: string, replicationFactor: number) =>
      `nothing was written: ${live} live nodes are too few for ${level} with ${replicationFactor} replicas`,
  },
  EVENTS_FAILED: {
    status: 502,
    message: (key: string, outcomes: string) =>
      `too many replicas of '${excerpt(key)}' failed; it may be on some nodes: ${excerpt(outcomes)}`,
  },
  EVENTS_TIMEOUT: {
    status: 504,
    message: (key: string, outcomes: string) =>
      `'${excerpt(key)}' is undecided at the deadline, it may yet be stored: ${excerpt(outcomes)}`,
  },
  EVENTS_OVERLOADED: {
    status: 503,
    message: (inFlight: number, listed: number) =>
      `${inFlight} puts are on their way and ${listed} events lack replicas; try again later`,
  },
  EVENTS_BATCH_TOO_LARGE: {
    status: 413,
    message: (size: number, most: number, unit: string) =>
      `nothing was written: ${size} ${unit} are too many for one batch, which takes ${most}`,
  },
  EVENTS_BATCH_INVALID: {
    status: 400,
    message: (place: string, why: string) => `nothing was written: ${place} of the batch: ${why}`,
  },
  EVENTS_BATCH_FAILED: {
    status: 502,
    message: (failed: number, events: number, permanent: number = 0) =>
      `${failed} of ${events} events were not acknowledged; 'failed' names them, the others are stored` +
      (permanent > 0
        ? `. Don't repeat the ${permanent} marked 'permanent': a key that is taken, or whose interval is closed, is never accepted`
        : ''),
  },
  EVENTS_SILENT: {
    status: 504,
    message: (timeoutMs: number) => `no answer within ${timeoutMs} ms`,
  },
  EVENTS_INCOMPLETE: {
    status: 503,
    message: (nodes: string) =>
      `what was asked for may be on nodes that don't answer: ${excerpt(nodes)}; try again later`,
  },
  EVENTS_MISSING: {
    status: 500,
    message: (missing: number, conflicts: number) =>
      `events that lack replicas: ${missing}, that differ between nodes: ${conflicts}; ` +
      "'skerry events under-replicated' says why",
  },
  EVENTS_LEAVING: {
    status: 503,
    message: () => 'nothing was written: this node is being decommissioned; put at another one',
  },
  EVENTS_MEMBER_UNREACHABLE: {
    status: 502,
    message: (id: string, url: string, why: string) =>
      `the member '${excerpt(id)}' can't be asked at ${excerpt(url)}: ${why}`,
  },
  EVENTS_DECOMMISSION_REFUSED: {
    status: 409,
    message: (id: string, why: string) => `'${excerpt(id)}' can't be decommissioned: ${why}`,
  },
  EVENTS_LEAVE_REFUSED: {
    status: 409,
    message: (id: string) =>
      `'${excerpt(id)}' still runs, and may have the only replicas of events; run 'skerry cluster decommission ${excerpt(id)}', or give them up by --force (in a request, "force": true)`,
  },
  EVENTS_DECOMMISSION_INCOMPLETE: {
    status: 503,
    message: (id: string, why: string) =>
      `'${excerpt(id)}' has not handed over all its events, so keep it: ${why}`,
  },
  EVENTS_CONSUMER_BLOCKED: {
    status: 503,
    message: (name: string, why: string) =>
      `the shared consumer '${excerpt(name)}' is blocked: ${why}`,
  },
  EVENTS_CONSUMER_NOT_FORGOTTEN: {
    status: 409,
    message: (name: string, why: string) =>
      `the shared consumer '${excerpt(name)}' is not forgotten: ${why}. Close it on all members, and repeat the call while all are up`,
  },
  EVENTS_CONSUMER_UNKNOWN: {
    status: 404,
    message: (name: string, trait: string) =>
      `this node runs no consumer '${excerpt(name)}' that ${trait}; 'skerry events consumers' lists the members that run each`,
  },
  EVENTS_DEAD_LETTER_UNKNOWN: {
    status: 404,
    message: (name: string, key: string) =>
      `'${excerpt(key)}' is no open dead letter of '${excerpt(name)}'; it may be replayed or discarded already`,
  },
  EVENTS_DEAD_LETTERS_FULL: {
    status: 503,
    message: (name: string, most: number) =>
      `the consumer '${excerpt(name)}' waits, since it has ${most} open dead letters; replay or discard them`,
  },
  EVENTS_REPLAY_INCOMPLETE: {
    status: 502,
    message: (left: number) =>
      `dead letters that stay open: ${left}; fix the cause and replay them again, or discard them`,
  },
  EVENTS_NO_TRANSPORT: {
    status: 500,
    message: () => "nobody carries replicas to peers: listen to '_put', or hand in a transport",
  },
  EVENTS_WRITE_ONLY: {
    status: 501,
    message: (what: string) =>
      `${what} needs a storage and a transport that can be read; these can only write`,
  },
  EVENTS_CLOSED: {
    status: 503,
    message: () => 'the coordinator is closed',
  },
} as const
