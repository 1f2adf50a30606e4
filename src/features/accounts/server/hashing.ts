import type { BetterAuthPlugin } from 'better-auth'
import { inHashSlot } from '../../../server/tokens/hash-slots.ts'
import { currentCaller } from './database/caller.ts'

function inTurn<Result>(hash: () => Promise<Result>): Promise<Result> {
  const caller = currentCaller()
  return inHashSlot(`accounts ${caller?.user ?? caller?.address ?? ''}`, hash)
}

/**
 * Limits the concurrent hashes of passwords, Better Auth's or the app's own. It must be the first plugin: others wrap
 * the hash in calls to a network, which need no slot.
 */
export function hashingPlugin(): BetterAuthPlugin {
  return {
    id: 'skerry-hashing',
    init({ password }) {
      const limited: typeof password = {
        ...password,
        hash: (text) => inTurn(() => password.hash(text)),
        verify: (given) => inTurn(() => password.verify(given)),
      }
      return { context: { password: limited } }
    },
  }
}
