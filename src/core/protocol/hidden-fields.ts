import { covers, intersect } from '../path.ts'

/** The top-level fields that permissions hide, by path or glob. An empty list exempts its glob from the wider ones. */
export type HiddenFields = Readonly<Record<string, readonly string[]>>

/** Lists the fields that may be hidden in an entry of the path or glob. */
export function listHiddenWithin(hidden: HiddenFields | undefined, pattern: string): string[] {
  const all = Object.entries(hidden ?? {})
  if (all.some(([glob, names]) => names.length === 0 && covers(glob, pattern))) return []
  return all.flatMap(([glob, names]) => (intersect(glob, pattern) ? names : []))
}
