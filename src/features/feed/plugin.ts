import { nothingToReport } from '../../core/fleet/findings.ts'
import type { Plugin } from '../../server/feature.ts'
import { type Operation, ref } from '../../server/operation.ts'

export const operations: Record<string, Operation> = {
  'GET /_skerry/feed/*': {
    summary:
      'Lists the changes of a path or glob in order of arrival, as `{"changes":[…],"cursor","more"}`. Pass `cursor` as `after` to go on.',
    answers: { 200: ref('Feed') },
    errors: [410],
    query: ['after', 'waitMs', 'limit'],
  },
}

/** Adds the route by which other programs follow the changes of a node. */
export const feed: Plugin = {
  async open(context) {
    const { feedRoute } = await import('./server/route.ts')
    let close = (): void => undefined
    return {
      name: 'feed',
      operations,
      diagnose: nothingToReport,
      routes(app, { state }) {
        feedRoute(app, state.text.feed, context)
        close = () => state.text.feed.close()
      },
      // Answer the waiting requests, or the shutdown would wait for them.
      leave: () => close(),
    }
  },
}
