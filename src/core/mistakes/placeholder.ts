/** Matches `{team}`, as permissions have it, and `:id`, as routes have it. A GUID in braces is an id. */
const PLACEHOLDER = /\{(?![\da-f-]{36}\})[^/}]*\}|^:[a-z_]/i

/** Checks the path or glob of an option. A placeholder there would be taken for a name, and match nothing. */
export function placeholderMistake(pattern: string): string | undefined {
  const segment = pattern.split('/').find((each) => PLACEHOLDER.test(each))
  return segment && `'${segment}' is no placeholder here; write * for any segment`
}
