import type { Asked, Authenticator, Principal } from '../access/access.ts'
import type { OwnNames } from './names.ts'
import { CALLED_HEADER, SIGNATURE_SCHEME, type SignatureCheck } from './signature.ts'
import { ClusterPrincipal } from './signed.ts'

/** Authenticates cluster nodes by their signatures, and passes other requests to a second authenticator. */
export class SignedAuthenticator implements Authenticator {
  readonly #signatures: SignatureCheck
  readonly #others: Authenticator
  readonly #names: Pick<OwnNames, 'has'>
  readonly #allowUnbound: boolean

  /** @param allowUnbound accepts signatures without a destination address, as older nodes send them */
  constructor(
    signatures: SignatureCheck,
    others: Authenticator,
    { names, allowUnbound }: { names: Pick<OwnNames, 'has'>; allowUnbound: boolean },
  ) {
    this.#signatures = signatures
    this.#others = others
    this.#names = names
    this.#allowUnbound = allowUnbound
  }

  principalOf(asked: Asked): Principal | Promise<Principal> {
    const { authorization = '' } = asked.headers
    if (!authorization.startsWith(`${SIGNATURE_SCHEME} `)) return this.#others.principalOf(asked)
    const { method = '', url = '' } = asked
    const digest = this.#signatures.verify(authorization, { method, target: url })
    const header = asked.headers[CALLED_HEADER]
    const called = this.#signatures.calledIn(authorization, header?.toString())
    return new ClusterPrincipal(digest, this.#destinationFault(called))
  }

  #destinationFault(called: string | undefined): string | undefined {
    if (called === undefined) {
      return this.#allowUnbound
        ? undefined
        : "its signature names no address, as those of older nodes; set 'allowUnboundSignatures' until all are upgraded"
    }
    if (this.#names.has(called)) return undefined
    return `it was signed for ${called}; if that is this node, name it in 'advertise' or 'allowedHosts'`
  }
}
