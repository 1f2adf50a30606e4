import type { FastifyRequest } from 'fastify'
import type { Entry } from '../../../core/entry.ts'
import { skerryError } from '../../../core/errors.ts'
import { listHiddenFrom } from '../../../state/rules/hidden-fields.ts'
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
  /** IP addresses that may call without credentials. Meant for Go servers, which can't send any. */
  readonly unsigned: AddressList
}

/** The user-defined read and write filters. They apply to all callers except trusted nodes. */
export type Filtering = Pick<State, 'assertUnfiltered' | 'admitted' | 'assertDeletable'>

/**
 * Authenticates requests of the pivot protocol. Trusted nodes exchange data unfiltered; all other callers pass the
 * user-defined filters.
 */
export class PivotGate {
  readonly #options: PivotGateOptions
  readonly #filters: Filtering

  constructor(options: PivotGateOptions, filters: Filtering) {
    this.#options = options
    this.#filters = filters
  }

  /** True if a cluster secret is set, so that every route needs credentials. */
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
      // Without access control, the caller has all permissions and may see the node's id.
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
        'the request has no token, and is not signed with the cluster secret',
      )
    }
    request.principal = principal
  }

  /**
   * Refuses to replicate `key`, a path or glob, to an untrusted caller if read filters apply to it. Replication would
   * bypass those filters.
   * @throws SKERRY_ROUTE_CLOSED, SKERRY_NODE_UNPROVEN
   */
  assertShown({ principal }: FastifyRequest, key: string): void {
    if (!isNode(principal)) this.#filters.assertUnfiltered(key)
  }

  /** Returns a function that applies the write filters to a request's data. Undefined for trusted peer nodes. */
  admission({ principal }: FastifyRequest) {
    if (isNode(principal)) return undefined
    return (path: string, data: string, before: Entry | undefined) => {
      // A peer's version is stored whole, so it would set or erase the fields that this caller can't see.
      if (listHiddenFrom(principal, { path, created: 0n }).length > 0)
        throw skerryError('FIELD_HIDDEN', path, 'it hides fields, so write by REST or a client')
      return this.#filters.admitted(path, data, principal, before)
    }
  }

  /**
   * Throws if a filter forbids the caller to delete the path. Trusted nodes are exempt.
   * @throws SKERRY_ROUTE_CLOSED, SKERRY_FILTER_REFUSED
   */
  assertDeletable({ principal }: FastifyRequest, path: string): void {
    if (!isNode(principal)) this.#filters.assertDeletable(path, principal)
  }
}

/** The principal for a peer node that sends no credentials and is trusted because of its IP address. */
const NAMED_NODE: Principal = Object.freeze({
  name: 'a node without credentials',
  authenticated: true,
  anonymous: false,
  may: () => true,
})
