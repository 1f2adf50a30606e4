/**
 * Says why an outgoing request or connection failed. The error's own message often does not: `fetch` and an abort give
 * the reason as `cause`, and a host with several addresses gives one for each in `errors`.
 */
export function reasonOf(error: unknown): string {
  const { name, message, cause, errors } = Object(error) as Partial<AggregateError>
  if (Array.isArray(errors) && errors.length > 0)
    return [...new Set(errors.map(reasonOf))].join(', ')
  if (cause && (name === 'TypeError' || name === 'AbortError')) return reasonOf(cause)
  return message || String(error)
}
