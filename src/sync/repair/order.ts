import { intersect } from '../../core/path.ts'

/** A shared key, or a part of it that is repaired ahead of the rest. */
export interface RepairTarget {
  readonly key: string
  /** The pattern of the paths to compare: the key itself, or a part of it. */
  readonly paths: string
  /** The target's number in messages: shared keys by their index, then the parts. */
  readonly index: number
}

/**
 * Lists the targets of a link in the order of their repair: those under the `first` keys, then the others.
 * @param takesParts false for a peer that repairs whole keys only
 */
export function repairOrder(
  keys: readonly string[],
  first: readonly string[],
  takesParts: boolean,
): RepairTarget[] {
  const wholes = keys.map((key, index) => ({ key, paths: key, index }))
  const order = new Set<RepairTarget>()
  let index = keys.length
  for (const urgent of first) {
    for (const whole of wholes) {
      const paths = intersect(whole.key, urgent)
      if (paths === undefined || order.has(whole)) continue
      order.add(takesParts && paths !== whole.key ? { ...whole, paths, index: index++ } : whole)
    }
  }
  return [...new Set([...order, ...wholes])]
}
