import { joinPaged, plain, type Version } from './encoding/paged.ts'
import { NO_PAGES } from './encoding/pages.ts'
import { compare } from '../entry.ts'
import type { Signature } from './rule/tally.ts'
import { isObject } from './rule/tree.ts'
import { withoutAdditions } from './rule/version.ts'
import { isCounter, type Field, revertOf, type Timestamped } from './rule/writes.ts'

// A revert takes the place of a mistaken write in the order of writes: it has the same timestamp, and an origin that
// sorts just after. So the ordinary merge keeps all later writes, even one that is 1 ns later or has not arrived yet.

/** The values that replace mistaken writes. `over` is the write that each replaces. */
export interface Restoration {
  readonly whole?:
    | { readonly over: Timestamped; readonly created: bigint; readonly data: string | null }
    | undefined
  readonly fields: readonly {
    readonly over: Timestamped
    readonly key: string
    readonly value: string | undefined
  }[]
}

/** Makes the version that a whole write leaves. */
export function wholeVersion(write: Timestamped, created: bigint, data: string | null): Version {
  const [object, instead] = isObject(data) ? [data] : ['{}', data]
  return { whole: { created, instead, ...write }, fields: new Map(), pages: NO_PAGES, object }
}

/** Merges a restoration into a version. Returns `stored` itself if later writes have replaced the mistake. */
export function restored(
  stored: Version,
  { whole, fields }: Restoration,
  signer: Omit<Signature, 'origin'>,
): Version {
  const after = (over: Timestamped): Timestamped => {
    const { stamp, author } = revertOf(over)
    return { stamp, author: { ...author, ...signer } }
  }
  const version = whole
    ? joinPaged(stored, wholeVersion(after(whole.over), whole.created, whole.data))
    : stored
  if (fields.length === 0) return version
  const values = withoutAdditions(plain(version))
  const members = new Map<string, Field>()
  for (const { over, key, value } of [...fields].sort((a, b) =>
    compare(a.over.stamp, b.over.stamp),
  )) {
    values.set(key, value)
    const mark = isCounter(version.fields.get(key)) && { isStocktake: true as const }
    members.set(key, { assignment: { knew: over.stamp, ...after(over), ...mark } })
  }
  return joinPaged(version, {
    whole: version.whole,
    fields: members,
    pages: NO_PAGES,
    object: values.text,
  })
}
