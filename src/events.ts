import { hostname } from 'node:os'
import { skerryError } from './core/errors.ts'
import { Coordinator } from './features/events/coordinator.ts'
import { createKeyGenerator } from './features/events/log/key.ts'
import {
  openEventLog as openLog,
  type EventLog,
  type EventLogOptions,
} from './features/events/log/log.ts'
import type { CoordinatorOptions } from './features/events/options.ts'
import type { EventStorage, ReplicaStore } from './features/events/peers/storage.ts'
import { machineEnv } from './server/machine/env.ts'
import type { Engine } from './store/engine.ts'

export { MemoryEngine } from './store/memory.ts'
export {
  openEngine,
  // The name of 0.1.0, deprecated.
  openEngine as openLevelEngine,
} from './store/sqlite.ts'
export {
  AlldataPeerClient,
  AlldataPeerServer,
  AlldataServer,
} from './features/events/http/alldata.ts'
export { HttpTransport } from './features/events/http/transport.ts'
export { exportEvents, exportLines } from './features/events/reading/export.ts'
export { keyTimeMs } from './features/events/log/key.ts'
export { place } from './features/events/placement/placement.ts'
export { planRepair } from './features/events/placement/census.ts'
export { CommitTracker, requirements } from './features/events/placement/commit.ts'
export { PutError } from './features/events/put/write.ts'
export { Tail, type TailOptions, type TailSource } from './features/events/reading/tail.ts'
export { followMembers } from './features/events/members.ts'
export { eventRoutes } from './features/events/server/routes.ts'
export type { EventMember } from './features/events/members.ts'
export type { EventRoutesOptions } from './features/events/server/routes.ts'
export type { CommitLevel, Requirement, Verdict } from './features/events/placement/commit.ts'
export type { Coordinator } from './features/events/coordinator.ts'
export type { ConsumeOptions, Consumer, EventHandler } from './features/events/reading/consumer.ts'
export type { CoordinatorEvents, CoordinatorStatus } from './features/events/status.ts'
export type { ExportOptions, ExportReport } from './features/events/reading/export.ts'
export type { AlldataClientOptions, AlldataServerOptions } from './features/events/http/alldata.ts'
export type { HttpTransportOptions } from './features/events/http/transport.ts'
export type { Interval, IntervalLength } from './features/events/log/interval.ts'
export type { EventLog, EventLogEvents, IntervalStatus } from './features/events/log/log.ts'
export type { Peer, PeerLocation } from './features/events/peers/peers.ts'
export type { Placement, ReplicationStrategy } from './features/events/placement/placement.ts'
export type { ScanOptions, StoredEvent, StoredText } from './features/events/reading/reader.ts'
export type { RepairPlan, RepairReport } from './features/events/placement/census.ts'
export type {
  UnderReplicated,
  // The name of 0.1.0, deprecated.
  UnderReplicated as Shortfall,
} from './features/events/repair/under-replicated.ts'
export type {
  Answer,
  EventStorage,
  ReplicaPage,
  ReplicaRange,
  ReplicaStore,
} from './features/events/peers/storage.ts'
export type { RepairOptions } from './features/events/repair/sweep.ts'
export type { PeerTransport, Replica } from './features/events/peers/transport.ts'
export type { Outcome } from './features/events/peers/attempt.ts'
export type { PutResult } from './features/events/put/write.ts'

export type { CoordinatorOptions }

/**
 * Makes a coordinator. It places replicas of immutable events on peers, counts their
 * acknowledgements, and repairs missing replicas.
 *
 * @param localStorage where the local copies go: anything with `put(key, event, callback)`, or a
 *   log made by {@link openEventLog}, which can be read back too
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID
 * @example
 * const coordinator = createCoordinator(storage, { replicationFactor: 3 })
 * coordinator.addPeer({ id: 'n2', hostname: '10.0.0.2' }, { zone: 'b' })
 * coordinator.on('_put', (peer, key, event, callback) => client._put(peer, key, event, callback))
 * await coordinator.put(generateKey(), { hello: 'world' })
 */
export function createCoordinator(
  localStorage: EventStorage | ReplicaStore,
  options: Omit<CoordinatorOptions, 'env'> & Partial<Pick<CoordinatorOptions, 'env'>> = {},
): Coordinator {
  if (typeof (localStorage as EventStorage | undefined)?.put !== 'function') {
    const why = 'give an object with put(), such as the log of openEventLog()'
    throw skerryError('OPTION_INVALID', 'localStorage', typeof localStorage, why)
  }
  return new Coordinator(localStorage, { env: machineEnv, ...options })
}

/** Opens an event log in a storage engine. By default it uses the machine's clock. */
export function openEventLog(
  engine: Engine,
  options: Omit<EventLogOptions, 'env'> & Partial<Pick<EventLogOptions, 'env'>> = {},
): Promise<EventLog> {
  return openLog(engine, { env: machineEnv, ...options })
}

/**
 * Makes an event key that sorts by time and is unique on this node. The format is that of the library alldata.
 * @example
 * generateKey() // '20130927T005240652508858176'
 */
export const generateKey: () => string = createKeyGenerator({
  env: machineEnv,
  process: process.pid,
  node: hostname(),
})
