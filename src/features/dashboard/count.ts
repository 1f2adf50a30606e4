/** A field that has been added to, as the node describes it to its page. */
export interface Count {
  /** The way to the field, such as `['sizes', 'm']`. */
  readonly names: readonly string[]
  readonly isBelowZero: boolean
  /** True if the counter may lack an addition, or include one twice. A counter reset clears this. */
  readonly isInDoubt: boolean
}

export function needsAttention({ isBelowZero, isInDoubt }: Count): boolean {
  return isBelowZero || isInDoubt
}
