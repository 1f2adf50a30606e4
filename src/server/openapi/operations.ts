import { JSON_BODY, listOf, type Operation, ref } from '../operation.ts'

const COMMIT = ['commit', 'timeoutMs']
const KEY = 'Idempotency-Key'
const HEADERS = ['If-Match', 'If-None-Match', KEY]

const state: Record<string, Operation> = {
  'GET /*': {
    summary: 'Reads an entry, or lists or counts entries that a glob matches.',
    answers: { 200: { anyOf: [ref('Entry'), listOf(ref('Entry')), ref('Count')] }, 304: null },
    errors: [404],
    query: [
      'where',
      'orderBy',
      'order',
      'collate',
      'readable',
      'limit',
      'after',
      'from',
      'to',
      'count',
      'groupBy',
      'sum',
      'search',
      'searchFields',
      'typos',
    ],
    headers: ['If-None-Match'],
    responseHeaders: {
      'Skerry-Source': 'For a glob: `index`, or `scan` if its entries were gone through.',
      'Skerry-Hints': 'For a glob: a JSON array of sentences on what the query cannot have meant.',
      'Skerry-Search':
        'With `search` and `searchFields`: `applied`. A node without this header has ignored the search.',
      Link: 'With `limit`, where the next page is: `<URL>; rel="next"`. The last has none.',
    },
  },
  'POST /*': {
    summary: 'Creates or overwrites an entry, or pushes a new one to a glob.',
    answers: { 200: ref('Index'), 202: ref('Short') },
    errors: [408, 412, 413, 415, 422],
    query: COMMIT,
    headers: HEADERS,
    body: JSON_BODY,
  },
  'PATCH /*': {
    summary: 'Changes part of an entry.',
    answers: { 200: ref('Index'), 202: ref('Short') },
    errors: [404, 408, 409, 412, 413, 415, 422],
    query: COMMIT,
    headers: HEADERS,
    // Generated clients choose the content type by the class of the body, so each has a schema of its own.
    bodies: {
      'application/json': { schema: ref('Patch') },
      'application/merge-patch+json': { schema: ref('MergePatch') },
      'application/add+json': { schema: ref('Addition') },
      // With an array among these schemas, every call of the generated Python client fails.
      'application/json-patch+json': { example: [{ op: 'replace', path: '/left', value: 3 }] },
    },
  },
  'DELETE /*': {
    summary: 'Deletes an entry, or those that a glob and `where` match.',
    answers: { 202: ref('Short'), 204: null },
    errors: [404, 409, 412, 413, 422],
    query: ['where', ...COMMIT],
    headers: HEADERS,
    responseHeaders: { 'Skerry-Deleted': 'The number of entries that were deleted.' },
  },
  'POST /_skerry/batch': {
    summary: 'Does several writes, all or none.',
    answers: { 200: listOf(ref('BatchResult')), 202: ref('ShortBatch') },
    errors: [404, 408, 409, 412, 413, 415, 422],
    query: COMMIT,
    headers: [KEY],
    body: JSON_BODY,
  },
}

const node: Record<string, Operation> = {
  'GET /healthz': { summary: 'Tells that the process is alive.', answers: { 200: ref('Health') } },
  'GET /readyz': {
    summary:
      'Tells that the node serves requests. Answers 503 while it starts, stops, waits for its first sync, or cannot write. With `?leads`, also while another server of its store runs the links.',
    answers: { 200: ref('Health') },
  },
  'GET /metrics': { summary: 'Gives metrics for Prometheus.', answers: { 200: 'text/plain' } },
  'GET /openapi.json': { summary: 'Describes all routes.', answers: { 200: ref('Any') } },
  'GET /_skerry/status': {
    summary: 'Shows the store, sockets, links and findings. With `inquire`, asks the peers first.',
    query: ['inquire'],
    answers: { 200: ref('Status') },
  },
}

export const operations: Readonly<Record<string, Operation>> = {
  ...state,
  ...node,
}
