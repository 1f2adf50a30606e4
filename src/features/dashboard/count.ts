/** A field that has been added to, as the node describes it to its page. */
export interface Count {
  /** The way to the field, such as `['sizes', 'm']`. */
  readonly names: readonly string[]
  readonly isBelowZero: boolean
  /** True if it may lack an addition, or have one twice. A stocktake ends that. */
  readonly isInDoubt: boolean
}

export function needsAttention({ isBelowZero, isInDoubt }: Count): boolean {
  return isBelowZero || isInDoubt
}
