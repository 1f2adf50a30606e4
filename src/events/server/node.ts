import { access, mkdir } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import type { FastifyInstance } from 'fastify'
import type { Env } from '../../core/env.ts'
import { PRIVATE_DIRECTORY } from '../../core/mode.ts'
import { Coordinator } from '../coordinator.ts'
import { eventLine, exportEvents } from '../reading/export.ts'
import { HttpTransport, REQUEST_TIMEOUT_MS } from '../http/transport.ts'
import { createKeyGenerator, type KeyGenerator } from '../log/key.ts'
import { openEventLog, type EventLog } from '../log/log.ts'
import type { Interval } from '../log/interval.ts'
import type { LinkedDatabase } from '../consumers/progress-copy.ts'
import { Tail } from '../reading/tail.ts'
import type { Changes } from '../../store/backup/changes.ts'
import { backupBytes } from '../../store/disk/backup.ts'
import type { Engine } from '../../store/engine.ts'
import { openEngine } from '../../store/sqlite.ts'
import { MemoryEngine } from '../../store/memory.ts'
import type { BackupPart } from '../../server/feature.ts'
import { logConversion, logDamage } from '../../server/disk-log.ts'
import { EventDamage } from './damage.ts'
import { errorLog } from './error-log.ts'
import { inRounds } from './shares.ts'
import { EventMembership } from './membership.ts'
import { eventRoutes, refuseRepeats, unreachableOf } from './routes.ts'
import { type Logger, warnOperator } from '../../server/log.ts'
import type { PeerHeaders } from '../../server/trust/credentials.ts'
import type { PeerTls } from '../../server/access/tls.ts'
import type { Reach } from '../../runtime/http.ts'
import type { LiveStream, Streams } from '../../cluster/server/streams.ts'
import type { ResolvedServerEvents } from './options.ts'
import { machineThreadId } from './thread-id.ts'

export interface EventNodeParts {
  readonly env: Env
  readonly logger: Logger
  readonly database?: LinkedDatabase
  readonly id: string
  readonly options: ResolvedServerEvents
  readonly headers: PeerHeaders
  readonly tls: PeerTls | undefined
  /** Limits which member addresses this node may connect to; undefined allows all. */
  readonly reach: Reach | undefined
  /** The node's data directory; undefined to keep events in memory. */
  readonly directory: string | undefined
  readonly changes?: Changes | undefined
  /** True if the membership registry is on another node or on Redis. Default false. */
  readonly isRegistryElsewhere?: boolean
}

interface Opened {
  readonly engine: Engine
  readonly hints: Engine
  readonly log: EventLog
  readonly transport: HttpTransport
  readonly coordinator: Coordinator
}

/** A server's event subsystem: the event log and its coordinator, with the cluster's members as peers. */
export class EventNode {
  readonly coordinator: Coordinator
  readonly log: EventLog
  readonly damage: EventDamage
  readonly membership: EventMembership
  readonly #parts: EventNodeParts
  readonly #opened: Opened
  readonly #generateKey: KeyGenerator

  constructor(parts: EventNodeParts, opened: Opened) {
    this.#parts = parts
    this.#opened = opened
    this.log = opened.log
    this.coordinator = opened.coordinator
    const { env, id, logger } = parts
    const { engine, hints, coordinator } = opened
    this.damage = new EventDamage({
      ...{ env, log: engine, hints },
      suspect: (keys) => this.log.damaged(keys),
      repair: () => coordinator.repair(),
    })
    for (const [part, damage] of this.damage.found) logDamage(logger, part, damage)
    const node = `${hostname()} ${id}`
    this.#generateKey = createKeyGenerator({ env, process: machineThreadId(), node })
    this.coordinator.on('error', errorLog(env, logger))
    this.coordinator.on('conflict', (key, nodes) => {
      logger.error({ key, nodes }, 'nodes hold different events under one key')
    })
    this.coordinator.on('handedOff', (peer, events) => {
      logger.info({ peer, events }, 'delivered the hints for a node')
    })
    this.coordinator.on('consumerStuck', (consumer, key, error) => {
      const batch = coordinator.consumers.find(({ name }) => name === consumer)?.stuck?.batch
      const message = `a consumer is stuck at ${batch ? 'a batch of events' : 'an event'}`
      logger.error({ consumer, key, ...batch, err: error }, message)
    })
    this.coordinator.on('consumerMissed', (consumer, events) => {
      logger.error({ consumer, events }, 'events expired before a consumer had read them')
    })
    this.coordinator.on('consumerWaiting', (consumer, owner) => {
      const message =
        `the consumer '${consumer}' handles no events on this node, since it would repeat those of the consumer of that name on ${owner}. ` +
        'Run it there only, or share it, or set perNode: true if each member must handle all events'
      warnOperator(logger, { consumer, owner }, message)
    })
    this.coordinator.on('consumerReplay', (consumer, key) => {
      const message =
        `the consumer '${consumer}' has no saved progress on this node, and starts at the oldest event, ${key}. ` +
        "If it has run on another machine, it repeats those events: stop it, and restore that machine's backup, or call events.forgetConsumer and set its option 'from'"
      warnOperator(logger, { consumer, key }, message)
    })
    this.coordinator.on('consumerSlowClose', (consumer) => {
      const message = `close() of the consumer '${consumer}' still waits for its handler. If the handler waits for that call in turn, neither ends: call close() there without waiting for it`
      warnOperator(logger, { consumer }, message)
    })
    this.coordinator.on('consumerDeadLetter', (consumer, key, error) => {
      logger.warn({ consumer, key, err: error }, 'a consumer has passed an event to deadLetter')
    })
    this.coordinator.on('consumerFewMembers', (consumer, members) => {
      const message = `the shared consumer '${consumer}' runs on only ${members === 1 ? 'one member' : 'two members'}. For failover, run it on three: it pauses unless a majority of the cluster is up, with a member that runs it`
      warnOperator(logger, { consumer, members }, message)
    })
    this.coordinator.on('consumerFieldMissing', (consumer, by) => {
      const message = `the first events of the shared consumer '${consumer}' have no string or number in the top-level field '${by}', so one member handles them all. Check the option 'by'`
      warnOperator(logger, { consumer, by }, message)
    })
    this.log.on('error', (error) => logger.error({ err: error }, 'event log'))
    this.log.on('intervalClosed', (interval) => logger.info({ interval }, 'interval closed'))
    this.membership = new EventMembership({
      ...{ ...parts, ...opened, options: parts.options.coordinator },
      failed: (error) => logger.warn({ err: error }, 'events'),
    })
    engine.watchLoss?.(() => {
      this.log.damaged()
      this.membership.lostEvents()
    })
  }

  /** Starts the repairs that need the other members. */
  joined(): void {
    this.damage.joined()
    this.membership.joined()
  }

  routes(app: FastifyInstance, streams: Streams): void {
    const { coordinator, log } = this
    eventRoutes(app, { coordinator, log, generateKey: this.#generateKey })
    app.get<{ Querystring: TailQuery }>('/_skerry/events/tail', async (request, reply) => {
      await refuseRepeats(request)
      const { env, logger } = this.#parts
      const maxUnreachable = unreachableOf(request.query.maxUnreachable)
      const failed = (error: unknown) => logger.warn({ err: error }, 'tail of events')
      const tail = new Tail(inRounds(reply, coordinator), {
        env,
        from: request.query.from,
        maxUnreachable,
        failed,
      })
      const stream = streams.begin(reply, () => tail.close())
      sendTail(tail, stream).catch(failed)
    })
  }

  /**
   * Returns the byte streams of a backup: first the pending repair work, then the event log. In this order, the saved
   * log has every event that the saved repair work refers to.
   */
  backup(): BackupPart[] {
    const { engine, hints } = this.#opened
    return [
      ['hints', backupBytes(hints)],
      ['events', backupBytes(engine)],
    ]
  }

  /** Waits for puts in flight, then closes the log. Pending repair work resumes after a restart. */
  async close(): Promise<void> {
    const { engine, hints, log, transport, coordinator } = this.#opened
    this.damage.close()
    await Promise.all([this.membership.close(), coordinator.close()])
    log.close()
    transport.close()
    for (const opened of [engine, hints]) await opened.close()
  }
}

interface TailQuery {
  readonly from?: string
  readonly maxUnreachable?: string
}

async function sendTail(tail: Tail, stream: LiveStream): Promise<void> {
  for await (const batch of tail.batches()) {
    // Empty the batch, or it would stay in memory until the next one comes.
    stream.send(batch.splice(0).map(eventLine).join('').trimEnd())
    await stream.drained()
  }
  stream.end()
}

/**
 * Opens a node's event log and the other parts that replicate its events.
 * @throws SKERRY_DATA_DIR_IN_USE, SKERRY_DATA_DIR_UNREADABLE
 */
export async function openEventNode(parts: EventNodeParts): Promise<EventNode> {
  const { env, id, options, directory, headers, tls, reach } = parts
  const toClose: { close(): unknown }[] = []
  const open = async (name: string): Promise<Engine> => {
    const converting = logConversion(parts.logger, name)
    const opened =
      directory === undefined
        ? new MemoryEngine(env)
        : await openEngine(join(directory, name), {
            converting,
            observer: parts.changes?.observe(name),
          })
    toClose.push(opened)
    return opened
  }
  try {
    const { interval, closeGraceMs, scrubIntervalMs, exportDirectory } = options
    const { beforeDrop, subject, replicaTimeoutMs = 0 } = options.coordinator
    const engine = await open('events')
    const log = await openEventLog(engine, {
      env,
      interval,
      closeGraceMs,
      scrubIntervalMs,
      subject,
    })
    toClose.push(log)
    const hints = await open('hints')
    const timeoutMs = Math.max(REQUEST_TIMEOUT_MS, replicaTimeoutMs)
    const transport = new HttpTransport({ headers, tls, reach, timeoutMs, env, strictIds: true })
    const given = {
      ...options.coordinator,
      ...(exportDirectory !== undefined && {
        beforeDrop: async (closed: Interval) => {
          await exportInterval(coordinator, closed, exportDirectory)
          await beforeDrop?.(closed)
        },
      }),
      ...{ env, id, transport, engine: hints },
    }
    const coordinator: Coordinator = new Coordinator(log, given, parts.database)
    return new EventNode(parts, { engine, hints, log, transport, coordinator })
  } catch (error) {
    for (const opened of toClose.toReversed()) await opened.close()
    throw error
  }
}

/** Length of an event key's prefix up to the minute, such as `20260101T0000`. */
const MINUTE = 13

/**
 * Exports the events of one time partition, from all nodes, to a file. Does nothing if the file
 * exists.
 */
async function exportInterval(
  coordinator: Coordinator,
  { from, below }: Interval,
  directory: string,
): Promise<void> {
  // Names both ends, so that files of different interval lengths can't collide.
  const name = `${from.slice(0, MINUTE)}-${below.slice(0, MINUTE)}`
  const file = join(directory, `${name}.ndjson.gz`)
  const isThere = await access(file).then(
    () => true,
    () => false,
  )
  if (isThere) return
  await mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY })
  await exportEvents(coordinator.scanTexts({ from, to: below }), file)
}
