import { httpUrl } from '../core/address.ts'
import type { Env } from '../core/env.ts'
import type { Store } from '../store/store.ts'
import { FirstSync, type Upstream } from '../sync/first-sync.ts'
import type { ResolvedOptions } from './options/resolve.ts'

/** Reads which of a node's leaders it has yet to sync with for the first time. */
export async function openFirstSync(
  store: Store,
  env: Env,
  options: ResolvedOptions,
): Promise<FirstSync> {
  const firstSync = new FirstSync(store, env, listUpstreams(options), (error) =>
    options.logger?.warn({ err: error }, "the record of the first sync can't be read or saved"),
  )
  await firstSync.load()
  return firstSync
}

/** Lists this node's leaders, each with the patterns that the node's own store receives from it. */
function listUpstreams({ leader, otherLeaders, allKeys }: ResolvedOptions): Upstream[] {
  const received = allKeys.filter((key) => key.store === undefined && key.direction !== 'push')
  return [...new Set(received.flatMap((key) => key.leader ?? []))].map((url) => {
    const isMain = url === httpUrl(leader!)
    return {
      url,
      addresses: isMain ? [leader!, ...otherLeaders] : [url],
      isMain,
      received: received.filter((key) => key.leader === url).map(({ path }) => path),
    }
  })
}
