import { nothingToReport } from '../../core/fleet/findings.ts'
import type { NodeParts, Plugin } from '../feature.ts'
import { JSON_BODY, type Operation, ref } from '../operation.ts'

export const operations: Record<string, Operation> = {
  'POST /_skerry/forget': {
    summary: 'Takes `{"node":"north"}`: that node will not come back. Answers the same.',
    answers: { 200: ref('Any') },
    errors: [404, 408, 409, 413, 415],
    body: JSON_BODY,
  },
  'GET /_skerry/audit': {
    summary:
      'Asks the peer `node` what only it has. Answers `{"node","state","onlyHere":[…]}`; with the state `clear`, its machine may go.',
    answers: { 200: ref('Any') },
    errors: [404, 409],
    query: ['node'],
  },
  'POST /_skerry/recover': {
    summary:
      'Takes `{"from":"north"}`, with `dryRun` or `drop`: recovers the pulled versions that this follower has kept, and answers `{"counts","changes":[…],"missingFiles":[…],"resetCounters":[…]}`. `{"done":true}` ends the findings `began-empty` and `lacks-evicted`; while evicted entries are missing, only with `drop`. Without it, `sampled` names the followers of whose evicted entries only the last were checked. `{"devices":true}`, with `dryRun`, `drop`, `dismiss`, `overwrite`, `foreign`, `trust` (users) or `except` (devices), recovers the entries that devices have set aside, and answers `{"counts","changes":[…],"asked":[…],"absent":[…],"erased":[…],"unseen","missing"}`. `{"resume":true}` ends the pause of actions after a loss, and answers `{"wasPaused","dueTasks"}`; while lost calls are `missing`, or devices or peers may have lost entries, only with `force`.',
    answers: { 200: ref('Any') },
    errors: [404, 408, 409, 413, 415],
    body: JSON_BODY,
    isBulk: true,
  },
  'POST /_skerry/leader': {
    summary:
      'Takes `{"movesTo":"https://…"}`: this leader moves there, or stays if it is null. With `{"addresses":[…]}`, this node looks for its leader there.',
    answers: { 200: ref('Any') },
    errors: [408, 409, 413, 415],
    body: JSON_BODY,
  },
  'POST /_skerry/refused': {
    summary:
      'Takes `{"device":"…"}` or `{"user":"ada"}`: dismisses their reports of refused writes. Answers `{"dismissed":1}`.',
    answers: { 200: ref('Any') },
    errors: [408, 413, 415],
    body: JSON_BODY,
  },
  'GET /_skerry/devices': {
    summary:
      'Lists a page of the devices, with totals by the version of their app, as `{"devices":[…],"total","versions":[…],"unidentified"}`.',
    answers: { 200: ref('Any') },
    query: ['page', 'limit', 'filter', 'appVersion'],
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

/**
 * Adds admin routes to audit and forget a peer, recover from one, change the leader's address, and decide on versions
 * that may undo a delete.
 */
export const operator: Plugin = {
  async open({ store }) {
    const { tombstoneRoutes } = await import('./tombstones.ts')
    const { readBodiesAsJson } = await import('../rest/body.ts')
    const { leaderRoute } = await import('./leader.ts')
    const { auditRoute } = await import('./audit.ts')
    const { recoverRoute } = await import('./recover.ts')
    const { refusedRoute } = await import('./refused.ts')
    const { devicesRoute } = await import('./devices.ts')
    let node: NodeParts
    return {
      name: 'operator',
      diagnose: nothingToReport,
      operations,
      attach: (parts) => (node = parts),
      routes(app) {
        const { links } = node
        readBodiesAsJson(app)
        tombstoneRoutes(app, store, links)
        leaderRoute(app, links)
        auditRoute(app, node)
        refusedRoute(app, node.devices.refused)
        devicesRoute(app, node.devices)
        recoverRoute(app, node)
      },
    }
  },
}
