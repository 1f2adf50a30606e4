export { createCoordinator, generateKey, openEventLog } from './features/events/server/create.ts'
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
export { PutError, type PutResult } from './features/events/put/write.ts'
export { Tail, type TailOptions, type TailSource } from './features/events/reading/tail.ts'
export { type EventMember, followMembers } from './features/events/members.ts'
export { eventRoutes, type EventRoutesOptions } from './features/events/server/routes.ts'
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
export type { CoordinatorOptions } from './features/events/options.ts'
