interface Listed {
  readonly path: string
}

/** The most linear searches that together cost less than building a map of the list. */
const MAX_SEARCHES = 16

/**
 * Maps a new version of a list, and passes `convert` the index of each entry's path in the old version, or -1. Entries
 * that still follow their predecessor need no lookup, so a few changes in a long list are cheap.
 */
export function mapWithPlaces<T extends Listed, R>(
  list: readonly T[],
  before: readonly Listed[],
  convert: (entry: T, place: number) => R,
): R[] {
  let expected = 0
  let searches = 0
  let places: Map<string, number> | undefined
  const search = (path: string): number => {
    if (searches++ < MAX_SEARCHES) return before.findIndex((each) => each.path === path)
    places ??= new Map(before.map((each, at) => [each.path, at]))
    return places.get(path) ?? -1
  }
  return list.map((entry) => {
    const next = before[expected]
    const place = next === entry || next?.path === entry.path ? expected : search(entry.path)
    if (place >= 0) expected = place + 1
    return convert(entry, place)
  })
}

/**
 * Like {@link mapWithPlaces}, for a list whose old version was mapped to `mapped`. An entry that is the same object as
 * before keeps its result. The unchanged ends of the list are copied whole, which is far faster than a call for each.
 */
export function mapChanged<T extends Listed, R>(
  list: readonly T[],
  before: readonly T[],
  mapped: readonly R[],
  convert: (entry: T, place: number) => R,
): R[] {
  const shorter = Math.min(list.length, before.length)
  let head = 0
  while (head < shorter && list[head] === before[head]) head++
  let tail = 0
  while (head + tail < shorter && list[list.length - 1 - tail] === before[before.length - 1 - tail])
    tail++
  const middle = mapWithPlaces(
    list.slice(head, list.length - tail),
    before.slice(head, before.length - tail),
    (entry, at) => {
      if (at < 0) return convert(entry, -1)
      return before[head + at] === entry ? mapped[head + at]! : convert(entry, head + at)
    },
  )
  return mapped.slice(0, head).concat(middle, mapped.slice(before.length - tail, before.length))
}
