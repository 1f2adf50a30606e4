/**
 * Calls every listener. An exception is rethrown asynchronously, so that it disturbs neither the other listeners nor
 * the client.
 */
export function notify<Args extends readonly unknown[]>(
  listeners: Iterable<(...args: Args) => void>,
  ...args: Args
): void {
  for (const listener of [...listeners]) {
    try {
      listener(...args)
    } catch (error) {
      setTimeout(() => {
        throw error
      })
    }
  }
}
