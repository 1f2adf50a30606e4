import { keysInArrays } from './fields.ts'
import { type Fields, type Key, rankOf } from './key.ts'
import { OPERATORS } from './operators.ts'
import { allHold, type Clause, type Conjunction, type Query } from './query.ts'

/**
 * Finds a condition that a matching entry meets only because its value has another type: `tags != keep` holds for any
 * array, and `code != 5` for the text "5". A missing member and null are values of every type.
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
  return clauses.find(({ member, operator, operands }) => {
    const ranks = new Set(operands.filter((operand) => operand !== null).map(rankOf))
    if (!OPERATORS[operator].isNegative || ranks.size === 0) return false
    return examplesAt(fields, member).some(
      (key) => key !== undefined && key !== null && !ranks.has(rankOf(key)),
    )
  })
}

/** Lists a member's value, or one of each type among its values inside arrays. */
function examplesAt(fields: Fields, member: string): readonly Key[] {
  return keysInArrays(fields, member) ? fields.whole!(member).examples : [fields(member)]
}

/** Names the fields of the conditions that an entry meets by lacking the field, as with `ne`. */
export function negatedIn({ allClauses }: Query): Set<string> {
  const negative = allClauses.filter(({ operator }) => OPERATORS[operator].isNegative)
  return new Set(negative.map(({ member }) => member))
}

export function hasField(fields: Fields, member: string): boolean {
  return examplesAt(fields, member).some((key) => key !== undefined)
}
