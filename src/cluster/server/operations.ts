import { act, look, NDJSON, type Operation } from '../../server/openapi/operations.ts'

export const operations: Record<string, Operation> = {
  'GET /_skerry/cluster': look('How the cluster is.'),
  'GET /_skerry/cluster/members': look('Its members.'),
  'GET /_skerry/cluster/owner': look('Who owns a key.', 'key', 'n'),
  'GET /_skerry/cluster/health': look('How a member is.', 'id'),
  'GET /_skerry/cluster/keys': look('Which keys a member has.', 'id'),
  'GET /_skerry/cluster/events': {
    summary: 'What happens, a line each.',
    answers: { 200: NDJSON },
  },
  'POST /_skerry/cluster/join': act('Adds a member.'),
  'POST /_skerry/cluster/leave': act('Removes a member.'),
  'POST /_skerry/cluster/drain': act('Takes the work off a member.'),
  'POST /_skerry/cluster/reset': act('Forgets the failures of a member.'),
  'POST /_skerry/cluster/ping': act('Asks a member whether it lives.'),
  'POST /_skerry/cluster/distribute': act('Adds keys to deal out.'),
  'POST /_skerry/cluster/release': act('Removes keys.'),
  'POST /_skerry/cluster/registry': act('One verb of the registry, for other nodes.'),
  'GET /_skerry/cluster/registry/notices': {
    summary: 'Notices of the registry, for other nodes.',
    answers: { 200: NDJSON },
  },
}
