import type { Plugin } from '../../server/feature.ts'
import { Evictor } from './evictor.ts'

/** Deletes the entries that exceed the `limit` or `ttlMs` of a filter. */
export const expiry: Plugin = {
  open: () => ({ name: 'expiry', evictor: (rule, context) => new Evictor(rule, context) }),
}
