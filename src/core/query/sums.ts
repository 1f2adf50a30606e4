/** Counts entries, and sums their amounts without rounding, so that a subtraction leaves no trace. */
export class Sums {
  count = 0
  /**
   * For each field: numbers of growing size whose bits don't overlap, and whose sum is exact. Whole cents need only
   * one. After: Shewchuk's expansions.
   */
  readonly #parts: number[][] = []

  add(amounts: readonly number[], sign: 1 | -1 = 1): void {
    this.count += sign
    for (let field = 0; field < amounts.length; field++)
      addExactly((this.#parts[field] ??= []), sign * amounts[field]!)
  }

  /** Rounds the sum of a field to the nearest number. It is not finite if it has ever been too large. */
  round(field: number): number {
    const parts = [...(this.#parts[field] ?? [])]
    let sum = parts.pop() ?? 0
    let lost = 0
    while (lost === 0 && parts.length > 0) {
      const part = parts.pop()!
      const before = sum
      sum += part
      lost = part - (sum - before)
    }
    // The remaining parts decide a tie.
    const isPastTie =
      Math.sign(lost) * Math.sign(parts.at(-1) ?? 0) > 0 && sum + 2 * lost - sum === 2 * lost
    // Adding 0 turns -0 into 0.
    return (isPastTie ? sum + 2 * lost : sum) + 0
  }
}

function addExactly(parts: number[], amount: number): void {
  let carry = amount
  let kept = 0
  for (const part of parts) {
    const sum = carry + part
    const lost = Math.abs(carry) < Math.abs(part) ? carry - (sum - part) : part - (sum - carry)
    if (lost !== 0 && Number.isFinite(lost)) parts[kept++] = lost
    carry = sum
  }
  parts[kept] = carry
  if (parts.length > kept + 1) parts.length = kept + 1
}
