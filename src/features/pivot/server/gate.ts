import type { FastifyRequest } from 'fastify'
import { skerryError } from '../../../core/errors.ts'
import type { State } from '../../../state/state.ts'
import {
  type Authenticator,
  EVERYONE,
  openAccess,
  type Principal,
} from '../../../server/access/access.ts'
import type { AddressList } from '../../../server/access/addresses.ts'
import { isNode } from '../../../server/access/policy.ts'

export interface PivotGateOptions {
  readonly authenticator: Authenticator
  /** True if the node has a cluster secret. Requests then need a signature or a token. */
  readonly signed: boolean
  /** IP addresses that need neither signature nor token, for Go nodes, which can send neither. */
  readonly unsigned: AddressList
}

/** The data filters that apply to callers other than nodes. */
export type Filtering = Pick<State, 'assertUnfiltered' | 'admitted' | 'assertDeletable'>

/**
 * Authenticates pivot requests. Nodes exchange data unfiltered; all other callers pass the filters, as on every other
 * route.
 */
export class PivotGate {
  readonly #options: PivotGateOptions
  readonly #filters: Filtering

  constructor(options: PivotGateOptions, filters: Filtering) {
    this.#options = options
    this.#filters = filters
  }

  /** True if even routes that reveal and change nothing need credentials. */
  get signed(): boolean {
    return this.#options.signed
  }

  /**
   * Authenticates the caller, before the body is read.
   * @throws SKERRY_UNAUTHENTICATED
   */
  async enter(request: FastifyRequest): Promise<void> {
    const { authenticator, signed, unsigned } = this.#options
    if (request.routeOptions.config.access === 'nothing') {
      // Without access control, the caller has all rights and may see the node's id.
      if (authenticator === openAccess) request.principal = EVERYONE
      return
    }
    if (unsigned.has(request.ip)) {
      request.principal = NAMED_NODE
      return
    }
    const principal = await authenticator.principalOf(request.raw)
    if (signed && !principal.authenticated) {
      throw skerryError(
        'UNAUTHENTICATED',
        'it has no token, and is not signed with the cluster secret',
      )
    }
    request.principal = principal
  }

  /**
   * Refuses to list a key with read filters, unless the caller is a node.
   * @throws SKERRY_ROUTE_CLOSED, SKERRY_NODE_UNPROVEN
   */
  assertShown({ principal }: FastifyRequest, key: string): void {
    if (!isNode(principal)) this.#filters.assertUnfiltered(key)
  }

  /** Returns the filter for posted data; undefined if the caller is exempt. */
  admission({ principal }: FastifyRequest): Filtering['admitted'] | undefined {
    if (isNode(principal)) return undefined
    return (path, data) => this.#filters.admitted(path, data, principal)
  }

  /** @throws SKERRY_ROUTE_CLOSED, SKERRY_FILTER_REFUSED */
  assertDeletable({ principal }: FastifyRequest, path: string): void {
    if (!isNode(principal)) this.#filters.assertDeletable(path, principal)
  }
}

/** The principal of a node without credentials, trusted for its IP address. */
const NAMED_NODE: Principal = Object.freeze({
  name: 'a node without credentials',
  authenticated: true,
  anonymous: false,
  may: () => true,
})
