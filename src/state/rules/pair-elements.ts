import { isRecord } from '../../core/value.ts'
import { printSorted } from './print-sorted.ts'

/** The indexes of the inputs that have a key, and are not paired yet. */
type Holders = Map<string, Set<number>>

/**
 * Finds the index of the input from which a filter or schema has made each element of an array; undefined for a new
 * element. An array that keeps its length is paired by index, unless all its elements are found elsewhere.
 */
export function pairElements(
  inputs: readonly unknown[],
  outputs: readonly unknown[],
): (number | undefined)[] {
  const sources: (number | undefined)[] = outputs.map(() => undefined)
  for (const listKeys of [listWhole, listFields]) {
    const paired = new Set(sources)
    const keys = inputs.map((input, at) => (paired.has(at) ? [] : listKeys(input)))
    const holders = indexKeys(keys)
    outputs.forEach((output, at) => {
      if (sources[at] !== undefined) return
      const source = findByRarestKey(holders, listKeys(output), at)
      if (source === undefined) return
      sources[at] = source
      for (const key of keys[source]!) holders.get(key)!.delete(source)
    })
  }
  const isByIndex = inputs.length === outputs.length && sources.includes(undefined)
  return isByIndex ? [...inputs.keys()] : sources
}

function listWhole(value: unknown): string[] {
  return [printSorted(value)]
}

function listFields(value: unknown): string[] {
  return isRecord(value) ? Object.entries(value).map(printSorted) : []
}

function indexKeys(keys: readonly (readonly string[])[]): Holders {
  const holders: Holders = new Map()
  keys.forEach((own, at) => {
    for (const key of own) holders.getOrInsert(key, new Set()).add(at)
  })
  return holders
}

/** A rare key, such as an id, identifies an element best. Among equal candidates, the element has not moved. */
function findByRarestKey(holders: Holders, keys: string[], at: number): number | undefined {
  let rarest: Set<number> | undefined
  for (const key of keys) {
    const candidates = holders.get(key)
    if (!candidates?.size) continue
    const isRarer = rarest === undefined || candidates.size < rarest.size
    if (isRarer || (candidates.size === rarest!.size && candidates.has(at))) rarest = candidates
  }
  return rarest?.has(at) ? at : rarest?.values().next().value
}
