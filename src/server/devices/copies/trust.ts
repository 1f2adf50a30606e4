import { EVERYONE, type Principal } from '../../access/access.ts'

export interface TrustedWriter extends Principal {
  /** The user whose device has the copy, and is to send its files. */
  readonly holder?: Principal
}

/** Returns the writer of the entries in a seal. It needs no permission, but its files are those of the device's user. */
export function sealWriter(holder: Principal): TrustedWriter {
  return holder === EVERYONE ? holder : { ...EVERYONE, holder }
}

/** Returns the writer of the copies of a user whom the operator trusts. It has the operator's name and permissions. */
export function trustedWriter(operator: Principal, holder: Principal): TrustedWriter {
  if (operator === EVERYONE) return operator
  const { name, authenticated, anonymous } = operator
  return { name, authenticated, anonymous, holder, may: (...asked) => operator.may(...asked) }
}
