const EXCERPT_LENGTH = 120

/** Truncates a text for a message, since input may be huge. */
export function excerpt(text: string): string {
  return text.length <= EXCERPT_LENGTH ? text : `${text.slice(0, EXCERPT_LENGTH)}…`
}

/** Quotes any value for a message, even one that JSON can't represent. */
export function quoted(value: unknown): string {
  try {
    return excerpt(JSON.stringify(value) ?? String(value))
  } catch {
    // A bigint or a circular structure.
    return excerpt(String(value))
  }
}

const MAX_NAMED = 10

export function naming(names: readonly string[]): string {
  if (names.length === 0) return 'none'
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  return names.slice(0, MAX_NAMED).map(excerpt).join(', ') + more
}
