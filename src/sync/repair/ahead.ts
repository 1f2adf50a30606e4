import { skerryError } from '../../core/errors.ts'
import type { DigestScope } from '../../store/digest.ts'
import type { Entries } from '../protocol/messages.ts'
import { type Requester, TreeComparison } from './comparison.ts'
import { packItems } from './items.ts'
import { hashedPage, type RepairLink } from './target.ts'

export interface AheadQuery {
  readonly key: string
  /** The request to send: `recover` under a pattern that the peer pulls, `items` under one that it sends. */
  readonly kind: 'recover' | 'items'
  /** With `live`, this node's tombstones are not named, so the peer also sends the entries that they have deleted. */
  readonly scope: DigestScope
  /** Handles a page of the peer's versions. Several calls may run at a time. */
  readonly take: (page: Entries) => Promise<void>
  readonly isDone?: () => boolean
}

/**
 * Fetches the versions under a pattern that a peer has and this node lacks, without merging them. The cost is in
 * proportion to the differences.
 * @throws SKERRY_LINK_CLOSED if the link ends meanwhile
 */
export function fetchAhead(
  link: RepairLink,
  requester: Requester,
  { key, kind, scope, take, isDone }: AheadQuery,
): Promise<void> {
  const index = link.sharing.keys.indexOf(key)
  const comparison = new TreeComparison(link, requester, { key, paths: key, index }, scope)
  return comparison.run(async ({ from, to }) => {
    for (let next = from; next < to && !isDone?.();) {
      const page = await hashedPage(link, key, next, to)
      const named = page.entries.filter(({ entry }) => scope === 'all' || entry.data !== null)
      const items = packItems(named, link.env.hash, () => false)
      const request = { kind, key: index, from: next, to: page.upTo, items }
      const answer = await requester.request('entries', (id) => ({ ...request, id }))
      if (answer.upTo <= next) throw skerryError('LINK_PROTOCOL', 'its pages do not advance')
      await take(answer)
      next = answer.upTo
    }
  })
}
