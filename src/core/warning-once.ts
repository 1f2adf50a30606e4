/** The number of different warnings after which no more are given, since callers choose the names in them. */
const MAX_WARNINGS = 100

/** Returns a function that passes each different message to `warn` once. */
export function warningOnce(warn: (message: string) => void): (message: string) => void {
  const warned = new Set<string>()
  return (message) => {
    if (warned.has(message) || warned.size === MAX_WARNINGS) return
    warned.add(message)
    warn(message)
  }
}
