import type { Store } from '../store/store.ts'

/** Replacements for a store's methods. Each gets the original store as its first argument. */
export type Overrides = Partial<Record<keyof Store, (store: Store, ...args: never[]) => unknown>>

/** Wraps a store, replacing some of its methods. */
export function override(store: Store, methods: Overrides): Store {
  return new Proxy<Store>(store, {
    get(target, name) {
      const method = methods[name as keyof Store]
      if (method !== undefined) return method.bind(undefined, target)
      const value: unknown = Reflect.get(target, name, target)
      return typeof value === 'function' ? (value.bind(target) as unknown) : value
    },
  })
}
