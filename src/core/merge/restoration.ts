import { joinPaged, plain, type Version } from './encoding/paged.ts'
import { NO_PAGES } from './encoding/pages.ts'
import { compare } from '../entry.ts'
import type { Signature } from './rule/tally.ts'
import { isObject } from './rule/tree.ts'
import { withoutAdditions } from './rule/version.ts'
import { isCounter, type Member, revertOf, type Stamped } from './rule/writes.ts'

// A revert takes the place of a mistaken write in the order of writes: it has the same stamp, and an origin that sorts
// just after. So the ordinary merge keeps all later writes, even one that is 1 ns later or has not arrived yet.

/** The values that replace mistaken writes. `over` is the write that each replaces. */
export interface Restoration {
  readonly whole?:
    { readonly over: Stamped; readonly created: bigint; readonly data: string | null } | undefined
  readonly fields: readonly {
    readonly over: Stamped
    readonly key: string
    readonly value: string | undefined
  }[]
}

/** Makes the version that a whole write leaves. */
export function wholeVersion(write: Stamped, created: bigint, data: string | null): Version {
  const [object, instead] = isObject(data) ? [data] : ['{}', data]
  return { whole: { created, instead, ...write }, members: new Map(), pages: NO_PAGES, object }
}

/** Merges a restoration into a version. Returns `held` itself if later writes have replaced the mistake. */
export function restored(
  held: Version,
  { whole, fields }: Restoration,
  signer: Omit<Signature, 'origin'>,
): Version {
  const after = (over: Stamped): Stamped => {
    const { stamp, author } = revertOf(over)
    return { stamp, author: { ...author, ...signer } }
  }
  const version = whole
    ? joinPaged(held, wholeVersion(after(whole.over), whole.created, whole.data))
    : held
  if (fields.length === 0) return version
  const values = withoutAdditions(plain(version))
  const members = new Map<string, Member>()
  for (const { over, key, value } of [...fields].sort((a, b) =>
    compare(a.over.stamp, b.over.stamp),
  )) {
    values.set(key, value)
    const mark = isCounter(version.members.get(key)) && { isStocktake: true as const }
    members.set(key, { assignment: { knew: over.stamp, ...after(over), ...mark } })
  }
  return joinPaged(version, { whole: version.whole, members, pages: NO_PAGES, object: values.text })
}
