import { JSON_BODY, NDJSON, type Operation, ref } from '../../server/operation.ts'
import { act, look } from '../../cluster/server/operations.ts'

export const operations: Record<string, Operation> = {
  'POST /_skerry/events': {
    summary: 'Stores an event.',
    answers: { 201: ref('Any') },
    errors: [409, 413, 502, 504],
    query: ['level', 'key'],
    body: JSON_BODY,
  },
  'POST /_skerry/events/batch': {
    summary: 'Stores many events: an array or lines of {"event":…}.',
    answers: { 201: ref('Any') },
    errors: [413, 502],
    query: ['level'],
    body: [...JSON_BODY, NDJSON],
  },
  'GET /_skerry/events': {
    summary: 'Events in order.',
    answers: { 200: NDJSON },
    query: ['from', 'to', 'subject', 'maxUnreachable'],
  },
  'GET /_skerry/events/:key': look('One event.'),
  'GET /_skerry/events/tail': {
    summary: 'Events as they come.',
    answers: { 200: NDJSON },
    query: ['from', 'maxUnreachable'],
  },
  'GET /_skerry/events/intervals': look('The intervals of the log.'),
  'GET /_skerry/events/latest': look('The newest events on this node.'),
  'GET /_skerry/events/status': look('The status of the coordinator.'),
  'GET /_skerry/events/under-replicated': {
    summary: 'Events that lack replicas.',
    answers: { 200: NDJSON },
  },
  'POST /_skerry/events/repair': {
    ...act('Runs a sweep and returns its result. With progress=1, lines of progress come first.'),
    answers: { 200: [ref('Any'), NDJSON] },
    query: ['from', 'to', 'full', 'progress'],
  },
  'POST /_skerry/events/decommission': {
    ...look('Starts to hand the events of a member to the others.', 'id', 'direct'),
    errors: [404, 409, 502],
  },
  'GET /_skerry/events/decommission': look('The progress of a decommission.', 'id', 'direct'),
  'DELETE /_skerry/events/decommission': look('Lets the member take events again.', 'id', 'direct'),
  'GET /_skerry/events/audit': look('What would be lost with a member.', 'id', 'direct'),
  'GET /_skerry/consumers': {
    summary: 'Lists the consumers of events on all members.',
    answers: { 200: ref('Any') },
  },
  'GET /_skerry/consumers/dead-letters': {
    summary: 'Lists the open dead letters of a consumer, as `{"deadLetters":[{"key","why"}]}`.',
    query: ['name'],
    answers: { 200: ref('Any') },
    errors: [404],
  },
  'POST /_skerry/consumers': {
    summary:
      'Takes `{"name","action"}`. The action is `reset` with `from`, `forget`, or `replay` or `discard` with an optional `key`. These two answer `{"settled":count,"left":[{"key","why"}]}`.',
    answers: { 200: ref('Any') },
    errors: [404, 408, 409, 413, 415],
    body: JSON_BODY,
  },
  'POST /_skerry/events/replicas': act('Takes replicas of other nodes.'),
  'POST /_skerry/events/replicas/progress': act("Exchanges a shared consumer's progress."),
  'GET /_skerry/events/replicas': look(
    'Replicas, a page of them. One of over `most` characters comes as `#` and its digest.',
    'from',
    'below',
    'limit',
    'digests',
    'subject',
    'most',
    'summarize',
    'since',
    'lateFrom',
    'unless',
  ),
  'GET /_skerry/events/replicas/:key': look(
    'One replica; only its size if it has over `most` bytes.',
    'most',
  ),
}
