/** A field that has been added to, as the node describes it to its page. */
export interface Count {
  /** The way to the field, such as `['sizes', 'm']`. */
  readonly names: readonly string[]
  /** The timestamp of the last write that set the field, in nanoseconds. An addition does not change it. */
  readonly assigned: string
  readonly isBelowZero: boolean
  /** True if the counter may lack an addition, or include one twice. A counter reset clears this. */
  readonly isInDoubt: boolean
}

export function needsAttention({ isBelowZero, isInDoubt }: Count): boolean {
  return isBelowZero || isInDoubt
}
