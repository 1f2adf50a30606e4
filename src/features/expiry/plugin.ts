import type { Plugin } from '../../server/feature.ts'

/** Deletes the entries that exceed the `limit` or `ttlMs` of a filter. */
export const expiry: Plugin = {
  async open() {
    const { Evictor } = await import('./evictor.ts')
    return { name: 'expiry', evictor: (rule, context) => new Evictor(rule, context) }
  },
}
