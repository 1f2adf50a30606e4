import { type Operation, ref } from '../../../server/operation.ts'

export const operations: Record<string, Operation> = {
  'GET /': {
    summary:
      'Shows the dashboard, or the view that `api` names. A caller that accepts only JSON gets `{"keys":[…]}`, the paths of all entries.',
    answers: {
      200: [
        {
          anyOf: [
            ref('Keys'),
            ref('AllKeys'),
            ref('Browse'),
            ref('Found'),
            ref('EntryMembers'),
            ref('Deletes'),
            ...(['Deleted', 'Conflicts', 'Differences', 'Copies', 'Journal'] as const).map(ref),
            ref('Overview'),
            ref('Roles'),
            ref('Rights'),
            ref('Info'),
            ref('Watched'),
            ref('Sync'),
            ref('Filters'),
          ],
        },
        'text/html',
      ],
    },
    query: ['api', 'page', 'limit', 'filter', 'group', 'sort', 'node', 'path', 'from', 'to'],
  },
  'GET /_skerry/password': {
    summary: 'Serves the page on which users set their own password.',
    answers: { 200: 'text/html' },
    errors: [404],
  },
  'GET /_skerry/dashboard/:file': {
    summary: 'Serves a file of the dashboard.',
    answers: { 200: ['text/javascript', 'text/css', 'image/svg+xml'], 304: null },
    errors: [404],
    headers: ['If-None-Match'],
  },
}
