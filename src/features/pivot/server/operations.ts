import { JSON_BODY, type Operation, listOf, ref } from '../../../server/operation.ts'
import { ORIGINATOR_HEADER } from '../protocol/http.ts'

/** The OpenAPI description of the routes that make a follower pull from its leader. Their errors are plain text. */
const PIVOT_PULL: Operation = {
  summary: 'Has a node fetch from its leader.',
  answers: { 200: null, 400: 'text/plain' },
}

const DECISION: Omit<Operation, 'summary'> = {
  answers: { 200: { type: 'object', properties: { count: { type: 'integer' } } } },
  errors: [408, 413, 415],
  query: ['path'],
  isBulk: true,
}

export const operations: Record<string, Operation> = {
  'GET /_pivot/version': { summary: 'What it speaks.', answers: { 200: ref('PivotVersion') } },
  'GET /_pivot/pivot': { ...PIVOT_PULL, query: ['key'] },
  'GET /_pivot/synchronize/pivot': { ...PIVOT_PULL, query: ['key'] },
  'GET /_pivot/synchronize/node': PIVOT_PULL,
  'GET /_pivot/health/nodes': { summary: 'Nodes of this leader.', answers: { 200: listOf({}) } },
  'GET /_pivot/activity/*': {
    summary: 'When a key changed last.',
    answers: { 200: ref('PivotActivity') },
    errors: [422],
  },
  'GET /_pivot/pivot/*': {
    summary: 'The entries of a shared pattern, their latest changes, or one entry.',
    answers: {
      200: { anyOf: [ref('Entry'), listOf(ref('Entry')), ref('PivotNews')] },
      500: 'text/plain',
    },
    query: ['since'],
    errors: [422],
  },
  'POST /_pivot/pivot/*': {
    summary: 'A write of a node or leader, under its own times.',
    answers: { 200: [{ anyOf: [ref('PivotDeleted'), ref('PivotHidden')] }, null] },
    errors: [408, 413, 415, 422],
    headers: [ORIGINATOR_HEADER],
    body: JSON_BODY,
  },
  'DELETE /_pivot/pivot/*': {
    summary: 'A delete of a node or leader; its time is the last segment.',
    answers: { 200: null },
    errors: [422],
    headers: [ORIGINATOR_HEADER],
  },
  'GET /_skerry/pivot/removed': {
    summary: 'What was removed because a leader no longer listed it.',
    answers: { 200: listOf(ref('Removed')) },
    query: ['path'],
  },
  'POST /_skerry/pivot/restore': {
    summary: 'Brings one of these back.',
    answers: { 200: ref('Entry') },
    errors: [404, 408, 409, 413, 415],
    query: ['path'],
  },
  'POST /_skerry/pivot/release': { ...DECISION, summary: 'Brings back those that are withheld.' },
  'POST /_skerry/pivot/drop': {
    ...DECISION,
    summary: 'Accepts that the withheld ones were deleted.',
  },
  'POST /_skerry/pivot/retry': {
    summary: 'Tries once more what leaders refused.',
    answers: { 204: null },
    errors: [408, 413, 415],
  },
}
