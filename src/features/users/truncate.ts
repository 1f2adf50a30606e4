import type { SharedUserList } from './places.ts'

/** A part must fit in one frame, even at three bytes a character. That is room for about 25,000 users. */
const MAX_PART_CHARACTERS = 5_000_000

export const TRUNCATED = 'the list is too long for one place, so its last users are left out'

/**
 * Leaves out the records that don't fit, since a follower that got no list would keep admitting removed users. A
 * record comes with all its roles or not at all, because devices would purge the data of a missing team.
 * @param text a follower's part of the user list
 * @returns undefined if the whole part fits
 */
export function truncate(text: string): string | undefined {
  if (text.length <= MAX_PART_CHARACTERS) return undefined
  const part = JSON.parse(text) as Required<SharedUserList>
  const sizeOf = (value: unknown): number => JSON.stringify(value).length + ','.length
  const roles = Object.entries(part.roles)
  const unsentSizes = new Map(roles.map((role) => [role[0], sizeOf(role)]))
  let room = MAX_PART_CHARACTERS - sizeOf({ ...part, roles: {}, people: [], tokens: [] })
  const takeIfRoom = (record: (typeof part.people)[number]): boolean => {
    const names = record.roles ?? []
    const size = names.reduce((sum, name) => sum + (unsentSizes.get(name) ?? 0), sizeOf(record))
    if (size > room) return false
    room -= size
    for (const name of names) unsentSizes.delete(name)
    return true
  }
  // Tokens come first, since the nodes below link with them.
  const tokens = part.tokens.filter(takeIfRoom)
  const people = part.people.filter(takeIfRoom)
  const sent = roles.filter(([name]) => !unsentSizes.has(name))
  return JSON.stringify({ ...part, roles: Object.fromEntries(sent), people, tokens })
}
