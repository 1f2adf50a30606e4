/**
 * Makes the promise of a `get` refuse to pass for its entry. Otherwise a forgotten `await` leaves
 * `{ ...task.data, done: true }` with one field, and a `set` of that erases the others.
 * @param refuse throws the kind of error that the caller expects
 */
export function guardUnawaited<T>(
  reading: Promise<T>,
  refuse: (mistake: string) => void,
): Promise<T> {
  const get = () => refuse("'data' was read from the promise of a get; await it first")
  return Object.defineProperty(reading, 'data', { get })
}
