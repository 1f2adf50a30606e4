import { removedError } from '../../core/removed.ts'

export function isDatabaseUrl(address: string): boolean {
  return /^(rediss?[:+]|postgres(ql)?:)/.test(address)
}

/** @throws SKERRY_OPTION_REMOVED if the option `registry` is a list of addresses */
export function refuseRegistryList(given: unknown): void {
  // The commas in the URL of a database separate its hosts, or are part of its password.
  const hasCommas = typeof given === 'string' && given.includes(',') && !isDatabaseUrl(given)
  if (hasCommas || Array.isArray(given)) throw removedError('registry list')
}
