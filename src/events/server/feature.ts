import { wallMs } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import { reachOf } from '../../server/access/addresses.ts'
import type { BuiltInFeature, NodeContext } from '../../server/feature.ts'
import { silent, warnOperator } from '../../server/log.ts'
import { INQUIRY_MS } from '../../sync/fleet/inquiries.ts'
import type { MembershipStatus } from '../../cluster/server/membership.ts'
import { streamsOf } from '../../cluster/server/streams.ts'
import { consumerRoutes } from './consumer-routes.ts'
import { DatabaseLinks } from './database-links.ts'
import { diagnoseEvents } from './findings.ts'
import { isRegistryAway } from './membership.ts'
import { eventMetrics } from './metrics.ts'
import { openEventNode } from './node.ts'
import { operations } from './operations.ts'
import { resolveServerEvents, type ServerEventsOptions } from './options.ts'
import { Retirement } from './retirement.ts'
import { hasSingleRegistry, sharingFindings } from './sharing.ts'
import { gateMethods } from '../../state/gated.ts'
import { resolveUrlConsumers } from './url-consumers.ts'

/**
 * Starts the server feature that stores and replicates events.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID, SKERRY_DATA_DIR_IN_USE, SKERRY_DATA_DIR_UNREADABLE
 */
export async function eventsFeature(
  context: NodeContext,
  given: ServerEventsOptions,
): Promise<BuiltInFeature> {
  const { env, options, store, headers, accessControl } = context
  const { logger = silent } = options
  const calls = {
    headers,
    tls: accessControl.peerTls,
    reach: reachOf(options.allowedPeerNetworks),
  }
  const urlConsumers = resolveUrlConsumers(options.consumers, env, logger, store.gate)
  const database = new DatabaseLinks(env, store.nodeId)
  const events = await openEventNode({
    ...{ ...calls, env, logger, database, id: store.nodeId },
    options: resolveServerEvents(given, env),
    directory: options.data,
    changes: context.changes,
    isRegistryElsewhere: options.cluster?.registry !== undefined,
  })
  const failed = (error: unknown): void => {
    const isStop =
      error instanceof SkerryError &&
      ['SKERRY_CLUSTER_CLOSED', 'SKERRY_DRAIN_CANCELLED'].includes(error.code)
    if (!isStop) logger.error({ err: error }, 'events do not follow the members of the cluster')
  }
  let retirement: Retirement
  let timeoutMs: number
  let members = (): MembershipStatus['members'] => []
  return {
    name: 'events',
    members: {
      events:
        store.gate?.mode === 'all'
          ? gateMethods(events.coordinator, store.gate)
          : events.coordinator,
    },
    operations,
    attach(parts) {
      database.attach(parts.links)
      const { coordinator, log, membership } = events
      const own = {
        id: store.nodeId,
        replicationFactor: given.replicationFactor ?? 1,
        hasSweeps: given.sweepIntervalMs !== 0,
        coordinator,
        log,
      }
      retirement = new Retirement({ ...calls, ...own, urlOf: (id) => membership.urlOf(id) }, parts)
    },
    setup(node) {
      timeoutMs = node.cluster.options.handoverTimeoutMs
      members = () => node.cluster.status().members
      events.coordinator.on('consumerShared', (consumer) => {
        const cluster = node.status().cluster
        if (!cluster || !hasSingleRegistry(cluster)) return
        const message = `the shared consumer '${consumer}' pauses on all members if the one node that hosts the registry stops. For failover, keep the registry on PostgreSQL or Redis`
        warnOperator(logger, { consumer }, message)
      })
      eventMetrics(node.metrics, events.coordinator)
      events.membership.follow(node.cluster, () => isRegistryAway(node.status().cluster))
      node
        .joined()
        .then(() => events.joined())
        .then(() => retirement.joined())
        .catch(failed)
    },
    start(node) {
      for (const { name, isShared, ...consumer } of urlConsumers) {
        const worker = isShared ? node.cluster.worker(node.id) : undefined
        events.coordinator.consumeByUrl(name, { ...consumer, worker })
      }
    },
    routes(app) {
      consumerRoutes(app, { id: store.nodeId, coordinator: events.coordinator, logger })
      events.routes(app, streamsOf(app, env))
      retirement.routes(app)
    },
    status: () => events.coordinator.status(),
    diagnose() {
      const [{ nodeId }, status] = [store, events.coordinator.status()]
      const { findings = [] } = diagnoseEvents(
        nodeId,
        status,
        wallMs(env),
        events.membership.displaced,
      )
      return { findings: [...findings, ...sharingFindings(nodeId, status, members)] }
    },
    inquire: () => events.coordinator.askPeers(INQUIRY_MS),
    audit: () => retirement.auditEvents(),
    auditMember: (id) => retirement.auditMember(id),
    damage: () => events.damage.found,
    backup: () => events.backup(),
    async finish() {
      for (const consumer of await events.coordinator.endConsumers(timeoutMs)) {
        const message =
          `the consumer '${consumer}' has not finished within ${timeoutMs} ms of the stop. If the process ends first, ` +
          "its current event or batch is handled again at the next start; lower 'batchSize', or raise 'cluster.handoverTimeoutMs'. " +
          'If its handler waits for server.close(), await that call directly, not through a callback'
        warnOperator(logger, { consumer }, message)
      }
    },
    awaitShutdown: (shutdown) => events.coordinator.awaitShutdown(shutdown),
    stop: () => events.close(),
  }
}
