import { JSON_BODY, listOf, type Operation, ref } from '../../../server/operation.ts'

const COMMIT = ['commit', 'timeoutMs']
const CONDITIONS = ['If-Match', 'If-None-Match']

const state: Record<string, Operation> = {
  'GET /*': {
    summary: 'Reads an entry, or lists or counts entries that a glob matches.',
    answers: { 200: { anyOf: [ref('Entry'), listOf(ref('Entry')), ref('Count')] }, 304: null },
    errors: [404],
    query: ['where', 'orderBy', 'order', 'limit', 'after', 'from', 'to', 'count', 'groupBy', 'sum'],
    headers: ['If-None-Match'],
    responseHeaders: {
      'Skerry-Source': 'For a glob: `index`, or `scan` if its entries were gone through.',
      Link: 'With `limit`, where the next page is: `<URL>; rel="next"`. The last has none.',
    },
  },
  'POST /*': {
    summary: 'Creates or overwrites an entry, or pushes a new one to a glob.',
    answers: { 200: ref('Index'), 202: ref('Short') },
    errors: [408, 412, 413, 415],
    query: COMMIT,
    headers: CONDITIONS,
    body: JSON_BODY,
  },
  'PATCH /*': {
    summary: 'Changes part of an entry.',
    answers: { 200: ref('Index'), 202: ref('Short') },
    errors: [404, 408, 409, 412, 413, 415, 422],
    query: COMMIT,
    headers: CONDITIONS,
    body: [
      ...JSON_BODY,
      'application/json-patch+json',
      'application/merge-patch+json',
      'application/add+json',
    ],
  },
  'DELETE /*': {
    summary: 'Deletes an entry, or all that a glob matches.',
    answers: { 202: ref('Short'), 204: null },
    errors: [404, 412],
    query: COMMIT,
    headers: ['If-Match'],
  },
  'POST /_skerry/batch': {
    summary: 'Does several writes, all or none.',
    answers: { 200: listOf(ref('BatchResult')), 202: ref('ShortBatch') },
    errors: [404, 408, 409, 412, 413, 415, 422],
    query: COMMIT,
    body: JSON_BODY,
  },
  'GET /_skerry/history/*': {
    summary: 'Lists the current and earlier versions of a path, newest first.',
    answers: { 200: ref('History') },
    errors: [501],
    query: ['limit', 'before'],
  },
  'POST /_skerry/history/*': {
    summary: 'Takes `{"restore":"<version>"}`, and writes that data again. Answers `{"index"}`.',
    answers: { 200: ref('Index'), 202: ref('Short') },
    errors: [404, 408, 409, 412, 413, 415, 501],
    query: COMMIT,
    headers: CONDITIONS,
    body: JSON_BODY,
  },
  'DELETE /_skerry/history/*': {
    summary: 'Deletes the earlier versions of a path or glob. Answers `{"cleared":1}`.',
    answers: { 200: ref('Cleared') },
    errors: [501],
  },
}

const node: Record<string, Operation> = {
  'GET /healthz': { summary: 'Tells that the process is alive.', answers: { 200: ref('Health') } },
  'GET /readyz': {
    summary:
      'Tells that the node serves requests. Answers 503 while it starts, stops, waits for its first sync, or cannot write.',
    answers: { 200: ref('Health') },
  },
  'GET /metrics': { summary: 'Gives metrics for Prometheus.', answers: { 200: 'text/plain' } },
  'GET /openapi.json': { summary: 'Describes all routes.', answers: { 200: ref('Any') } },
  'GET /_skerry/status': {
    summary: 'Shows the store, sockets, links and their lag.',
    answers: { 200: ref('Status') },
  },
}

const tombstones: Record<string, Operation> = {
  'POST /_skerry/forget': {
    summary: 'Takes `{"node":"north"}`: that node will not come back. Answers the same.',
    answers: { 200: ref('Any') },
    errors: [404, 408, 409, 413, 415],
    body: JSON_BODY,
  },
  'POST /_skerry/leader': {
    summary:
      'Takes `{"movesTo":"https://…"}`: this leader moves there, or stays if it is null. With `{"addresses":[…]}`, this node looks for its leader there.',
    answers: { 200: ref('Any') },
    errors: [408, 409, 413, 415],
    body: JSON_BODY,
  },
  'GET /_skerry/changes': {
    summary:
      'Lists the writes and deletes of a node (`origin`) or person (`by`) since a time in nanoseconds, as `{"changes":[…],"next"}`. Pass `next` as `after` for the next page.',
    answers: { 200: ref('Changes') },
    errors: [501],
    query: ['key', 'origin', 'by', 'since', 'after'],
  },
  'GET /_skerry/withheld': {
    summary:
      'Lists up to 1,000 withheld versions after the path `after`, as `{"count","withheld":[…]}`, with `next` if there are more.',
    answers: { 200: ref('Withheld') },
    query: ['after'],
  },
  'POST /_skerry/withheld': {
    summary:
      'Takes `{"release":[path],"drop":[path]}`, or one of both. Answers `{"released":1,"dropped":0}`.',
    answers: { 200: ref('Decided') },
    errors: [408, 413, 415],
    body: JSON_BODY,
  },
}

export const operations: Readonly<Record<string, Operation>> = {
  ...state,
  ...node,
  ...tombstones,
}
