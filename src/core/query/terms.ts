import { QUOTED } from './field-name.ts'

/** One field of a sort order. */
export interface SortTerm {
  readonly field: string
  readonly isDescending: boolean
}

const TERM = new RegExp(`((?:${QUOTED}|[^":,])+):(asc|desc)(?:,(?!$)|$)`, 'gy')

/** Splits an order such as `priority:desc,due:asc`. Undefined for anything else, such as a field without a direction. */
export function termsIn(orderBy: unknown): SortTerm[] | undefined {
  const parts = typeof orderBy === 'string' ? [...orderBy.matchAll(TERM)] : []
  if (!orderBy || parts.map(([text]) => text).join('') !== orderBy) return undefined
  return parts.map(([, field, order]) => ({ field: field!.trim(), isDescending: order === 'desc' }))
}
