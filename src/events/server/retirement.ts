import type { FastifyInstance, FastifyRequest } from 'fastify'
import { skerryError, SkerryError } from '../../core/errors.ts'
import type { Audit, OnlyHere } from '../../core/fleet/findings.ts'
import { counted, listed } from '../../core/fleet/format.ts'
import { memberAsked } from '../../core/mistakes/member.ts'
import { isObject } from '../../core/value.ts'
import { jsonKind } from '../../core/json.ts'
import { scanData } from '../../core/json-scan.ts'
import type { NodeParts } from '../../server/feature.ts'
import type { Coordinator } from '../coordinator.ts'
import type { EventLog } from '../log/log.ts'
import { DecommissionJob } from './decommission.ts'
import { JobDrain } from './job-drain.ts'
import { relay, type RelayParts } from './relay.ts'
import { refuseRepeats } from './routes.ts'

export interface RetirementParts extends RelayParts {
  readonly id: string
  readonly coordinator: Coordinator
  readonly log: EventLog
  readonly replicationFactor: number
  readonly hasSweeps: boolean
}

type Request = FastifyRequest<{ Querystring: { id?: string; direct?: string } }>

const DECOMMISSION_MS = 60_000

/** The time for an audit, which may read the whole log. */
const AUDIT_MS = 3_600_000

/** Answers `skerry cluster decommission` and `skerry retire`, for this node and for the other members. */
export class Retirement {
  readonly #parts: RetirementParts
  readonly #node: NodeParts
  readonly #drain: JobDrain
  readonly #job: DecommissionJob

  constructor(parts: RetirementParts, node: NodeParts) {
    this.#parts = parts
    this.#node = node
    this.#drain = new JobDrain(parts.id, () => node.node.cluster)
    this.#job = new DecommissionJob(parts.id, parts.coordinator, parts.log, this.#drain)
  }

  /** Drains a node that has restarted during its decommission, since its join has ended the earlier drain. */
  async joined(): Promise<void> {
    if (this.#parts.log.isLeaving) await this.#drain.begin()
  }

  routes(app: FastifyInstance): void {
    const answering = (route: string, timeoutMs: number, own: () => unknown) => {
      return async (request: Request) => {
        await refuseRepeats(request)
        const { direct, ...query } = request.query
        const id = this.#memberIn(query, request.body)
        if (id === this.#parts.id) return own()
        if (direct !== undefined) throw skerryError('EVENTS_WRONG_NODE', id, this.#parts.id)
        const method = request.method === 'HEAD' ? 'GET' : request.method
        return relay(this.#parts, { id, method, route, timeoutMs })
      }
    }
    const job = this.#job
    const path = '/_skerry/events/decommission'
    const step = (own: () => unknown) => answering('decommission', DECOMMISSION_MS, own)
    app.post(
      path,
      step(() => job.start(this.#node.node.status().cluster)),
    )
    app.get(
      path,
      step(() => job.state),
    )
    app.delete(
      path,
      step(() => job.cancel()),
    )
    app.get(
      '/_skerry/events/audit',
      answering('audit', AUDIT_MS, () => this.#auditNode()),
    )
  }

  #memberIn(query: Record<string, unknown>, body: unknown): string {
    const id = memberAsked([query, fieldsOf(body)], this.#parts.id)
    if (typeof id === 'string') return id
    throw skerryError('REQUEST_INVALID', "'id' must be a text")
  }

  /** Lists what the event log would lose with this node. */
  async auditEvents(): Promise<OnlyHere[]> {
    const { id, coordinator, replicationFactor, hasSweeps } = this.#parts
    const { onlyHere, atRisk, conflicts, unreachable } = await coordinator.audit()
    const { hints, peers, leavingPeers = [] } = coordinator.status()
    const isTooSmall = peers - leavingPeers.length < Math.max(1, replicationFactor - 1)
    // Sweeps don't replace the replicas on a node that is down.
    const stays = replicationFactor === 1 || unreachable.length > 0 || isTooSmall || !hasSweeps
    let remedy = `skerry cluster decommission ${id} hands them over`
    if (isTooSmall) remedy = 'too few members would stay; add a node'
    if (unreachable.length > 0) remedy = `${listed(unreachable)} did not answer`
    const found: OnlyHere[] = []
    if (onlyHere > 0) found.push({ what: `${counted(onlyHere, 'event')} (${remedy})`, stays })
    if (atRisk > 0) {
      const what = `${counted(atRisk, 'replica')} of events that would have too few copies without this node (${remedy})`
      found.push({ what, stays })
    }
    if (conflicts > 0) {
      const what = `its version of ${counted(conflicts, 'event')} (other members have another one)`
      found.push({ what, stays: true })
    }
    if (hints > 0) found.push({ what: `${counted(hints, 'hint')} for other members` })
    for (const name of await coordinator.unreplicatedConsumerNames()) {
      const what = `the progress of the consumer '${name}' (skerry events forget or events.forgetConsumer deletes it)`
      found.push({ what, stays: true })
    }
    return found
  }

  /** Audits a member, or a former one, that has no link with this node. Resolves to undefined for any other id. */
  async auditMember(id: string): Promise<Audit | undefined> {
    if (id === this.#parts.id) return this.#auditNode()
    if (this.#parts.urlOf(id) === undefined) return undefined
    try {
      const call = { id, method: 'GET', route: 'audit', timeoutMs: AUDIT_MS }
      return (await relay(this.#parts, call)) as Audit
    } catch (error) {
      const code = error instanceof SkerryError ? error.code : ''
      if (!/^SKERRY_EVENTS_(MEMBER_UNREACHABLE|WRONG_NODE)$/.test(code)) throw error
      return { state: 'away', onlyHere: [] }
    }
  }

  /** Lists what would be lost with this node, as far as it can tell without a link. */
  async #auditNode(): Promise<Audit> {
    const { allFeatures, node } = this.#node
    const audits = await Promise.all(allFeatures.map(async (feature) => feature.audit?.() ?? []))
    const onlyHere = audits.flat()
    if (node.status().seq > 0) {
      onlyHere.push({
        what: 'its entries, unless a node linked with it says otherwise',
        stays: true,
      })
    }
    return { state: onlyHere.length > 0 ? 'holding' : 'clear', onlyHere }
  }
}

/** Reads the fields of a body. `fetch` sends JSON as plain text by default, which arrives unparsed. */
function fieldsOf(body: unknown): Record<string, unknown> {
  if (typeof body !== 'string') return isObject(body) ? body : {}
  if (jsonKind(body) !== 'object') return Object.fromEntries(new URLSearchParams(body))
  scanData(body)
  return JSON.parse(body) as Record<string, unknown>
}
