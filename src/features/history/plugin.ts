import { nothingToReport } from '../../core/fleet/findings.ts'
import type { NodeParts, Plugin } from '../../server/feature.ts'
import { JSON_BODY, type Operation, ref } from '../../server/operation.ts'

export const operations: Record<string, Operation> = {
  'GET /_skerry/history/*': {
    summary: 'Lists the current and earlier versions of a path, newest first.',
    answers: { 200: ref('History') },
    query: ['limit', 'before'],
  },
  'POST /_skerry/history/*': {
    summary:
      'Takes `{"undo":"<version>"}` and undoes that change, or `{"restore":"<version>"}` and writes that data again. Answers `{"index"}`, with the `counts` that a restore rolls back, or the `numbers` that an undo sets.',
    answers: { 200: ref('Reverted'), 202: ref('Short') },
    errors: [404, 408, 409, 412, 413, 415, 422],
    query: ['commit', 'timeoutMs', 'dryRun'],
    headers: ['If-Match', 'If-None-Match', 'Idempotency-Key'],
    body: JSON_BODY,
  },
  'DELETE /_skerry/history/*': {
    summary: 'Deletes the earlier versions of a path or glob. Answers `{"cleared":1}`.',
    answers: { 200: ref('Cleared') },
  },
  'POST /_skerry/revert': {
    summary:
      'Takes `{"key","since","until","by"}` with times in RFC 3339, and reverts the writes and deletes of that period. Answers `{"paths":[…],"alreadyReverted","onlyReverts","evicted","unrecovered","unconfirmed","until","next"}`. Send `next` as `after` for the next page. On the first, `unrecovered` names the peers that may have writes which a restore has lost, and `unconfirmed` the others that are not known to be in step. The `offlinePeers` of a path lists up to ten peers whose earlier writes may be missing. If `by` is the name of a user with another id, `userId` has that id.',
    answers: { 200: ref('RevertPage') },
    errors: [413, 415],
    query: ['dryRun'],
    body: JSON_BODY,
    isBulk: true,
  },
  'GET /_skerry/changes': {
    summary:
      'Lists the writes and deletes of a node (`origin`) or user (`by`) since a time in nanoseconds, as `{"changes":[…],"next"}`. Pass `next` as `after` for the next page. If `by` is the name of a user with another id, `userId` has that id.',
    answers: { 200: ref('Changes') },
    query: ['key', 'origin', 'by', 'since', 'after'],
  },
}

/** Adds the routes that list, restore and clear earlier versions. History is kept even without this plugin. */
export const history: Plugin = {
  async open({ accessControl: { tokens } }) {
    const { historyRoutes } = await import('./server/versions.ts')
    const { changesRoute } = await import('./server/changes.ts')
    const { revertRoute } = await import('./server/revert.ts')
    let parts: NodeParts
    return {
      name: 'history',
      diagnose: nothingToReport,
      operations,
      attach: (given) => (parts = given),
      routes(app, { store, state }) {
        historyRoutes(app, state.text)
        changesRoute(app, store, state.text, tokens)
        revertRoute(app, parts, tokens)
      },
    }
  },
}
