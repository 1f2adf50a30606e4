import { keysInArrays } from './fields.ts'
import { type Fields, type Key, rankOf } from './key.ts'
import { OPERATORS } from './operators.ts'
import { allHold, type Clause, type Conjunction, type Query } from './query.ts'

/**
 * Finds a condition that a matching entry meets only because its value has another type: `tags != keep` holds for any
 * array, and `code != 5` for the text "5". A missing field and null are values of every type.
 */
export function misfitIn({ clauses, branches = [] }: Query, fields: Fields): Clause | undefined {
  const ofBranches = branches
    .filter((branch) => allHold(branch, fields))
    .map((branch) => misfitAmong(branch, fields))
  return (
    misfitAmong(clauses, fields) ?? (ofBranches.includes(undefined) ? undefined : ofBranches[0])
  )
}

function misfitAmong(clauses: Conjunction, fields: Fields): Clause | undefined {
  return clauses.find(({ field, operator, operands }) => {
    // A URL's `null` is also read as a text.
    const untyped: readonly Key[] = operands.includes(null) ? [null, undefined, 'null'] : []
    const ranks = new Set(operands.filter((operand) => !untyped.includes(operand)).map(rankOf))
    if (!OPERATORS[operator].isNegative || ranks.size === 0) return false
    return examplesAt(fields, field).some(
      (key) => key !== undefined && key !== null && !ranks.has(rankOf(key)),
    )
  })
}

/** Lists a field's value, or one of each type among its values inside arrays. */
function examplesAt(fields: Fields, field: string): readonly Key[] {
  return keysInArrays(fields, field) ? fields.whole!(field).examples : [fields(field)]
}

/**
 * Names the fields of the conditions that an entry meets by lacking the field, as with `ne` or `null`. A query that also
 * tests a field by `exists` knows that it may be missing.
 */
export function negatedIn({ allClauses }: Query): Set<string> {
  const metByLack = allClauses.filter(({ holds }) => holds(undefined, () => undefined))
  const fields = new Set(metByLack.map(({ field }) => field))
  for (const { field, operator } of allClauses) if (operator === 'exists') fields.delete(field)
  return fields
}

export function hasField(fields: Fields, field: string): boolean {
  return examplesAt(fields, field).some((key) => key !== undefined)
}
