import type { BetterAuthPlugin } from 'better-auth'
import { inHashSlot } from '../../../server/tokens/hash-slots.ts'
import { currentCaller } from './database/caller.ts'
import type { ForeignHash } from './import/hashes.ts'
import { type ImportedPasswords, parseStored } from './import/passwords.ts'

function inTurn<Result>(hash: () => Promise<Result>): Promise<Result> {
  const caller = currentCaller()
  return inHashSlot(`accounts ${caller?.user ?? caller?.address ?? ''}`, hash)
}

/**
 * Limits the concurrent hashes of passwords, Better Auth's or the app's own, and checks imported ones. It must be the
 * first plugin: others wrap the hash in calls to a network, which need no slot.
 *
 * Each call does the same work, whoever the user is: the app's hash, and one of each imported scheme. That includes
 * `hash`, which Better Auth calls for an unknown address. A fixed delay would not hide the difference under load.
 */
export function hashingPlugin(imported: ImportedPasswords): BetterAuthPlugin {
  /** Computes one hash of each imported scheme, with `own` in the place of its scheme. Resolves to true if it matches. */
  async function checkSchemes(text: string, own?: ForeignHash): Promise<boolean> {
    const hashes = new Map(imported.samples.map((sample) => [sample.scheme, sample]))
    if (own) hashes.set(own.scheme, own)
    let isMatch = false
    for (const hash of hashes.values())
      if ((await inTurn(() => hash.matches(text))) && hash === own) isMatch = true
    return isMatch
  }

  return {
    id: 'skerry-hashing',
    init({ password }) {
      const limited: typeof password = {
        ...password,
        async hash(text) {
          const hash = await inTurn(() => password.hash(text))
          await checkSchemes(text)
          return hash
        },
        async verify(given) {
          const own = parseStored(given.hash)
          if (own === undefined) {
            const isMatch = await inTurn(() => password.verify(given))
            await checkSchemes(given.password)
            return isMatch
          }
          const replacement = await inTurn(() => password.hash(given.password))
          const isMatch = await checkSchemes(given.password, own)
          if (isMatch) await imported.replace(given.hash, replacement)
          return isMatch
        },
      }
      return { context: { password: limited } }
    },
  }
}
