import { Counter, Gauge } from '@prometheus-io/client'
import type { Registry } from '@prometheus-io/client'
import type { Coordinator } from '../coordinator.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import type { CoordinatorStatus } from '../status.ts'

type StatusMetric = readonly [
  name: string,
  help: string,
  read: (status: CoordinatorStatus) => number,
]

const GAUGES: readonly StatusMetric[] = [
  ['in_flight', 'Puts whose replicas have not all answered yet.', ({ inFlight }) => inFlight],
  ['hints', 'Copies kept for nodes that missed them.', ({ hints }) => hints],
  [
    'under_replicated',
    'Events that are listed because they lack replicas.',
    ({ underReplicated }) => underReplicated,
  ],
  [
    'oldest_timestamp_seconds',
    'Time in the key of the oldest event of this node; 0 without any.',
    ({ log }) => (log?.oldestMs ?? 0) / 1_000,
  ],
]

const COUNTERS: readonly StatusMetric[] = [
  ['handed_off', 'Kept copies that were handed over.', ({ handedOff }) => handedOff],
  ['sweeps', 'Sweeps of repair that came to their end.', ({ repair }) => repair.sweeps],
  ['repaired', 'Copies that sweeps made.', ({ repair }) => repair.copied],
  ['conflicts', 'Different contents found under one key.', ({ conflicts }) => conflicts],
  ['errors', 'Failures of work in the background; it is tried again.', ({ errors }) => errors],
]

type ConsumerMetric = readonly [
  name: string,
  help: string,
  read: (status: ConsumerStatus) => number,
  readStopped?: (status: ConsumerStatus) => number,
]

const lagSeconds = ({ lagMs }: ConsumerStatus) => lagMs / 1_000

const CONSUMER_GAUGES: readonly ConsumerMetric[] = [
  ['lag_seconds', 'How far a consumer is behind, whether it runs or not.', lagSeconds, lagSeconds],
  ['running', '1 while a consumer runs, and 0 if only its progress is saved.', () => 1, () => 0],
  ['stuck', '1 while a consumer does not get past an event.', ({ stuck }) => (stuck ? 1 : 0)],
  ['share', "This member's share of a consumer, from 0 to 1.", ({ shared }) => shared?.share ?? 1],
  [
    'dead_letters',
    'Events passed to deadLetter since a consumer started.',
    ({ deadLetters = 0 }) => deadLetters,
  ],
  [
    'open_dead_letters',
    'Kept dead letters that are neither replayed nor discarded.',
    ({ openDeadLetters = 0 }) => openDeadLetters,
  ],
  [
    'expired',
    'Events that expired before a consumer read them.',
    ({ expired }) => expired?.events ?? 0,
  ],
]

export function eventMetrics(registry: Registry, coordinator: Coordinator): void {
  const registers = [registry]
  putCounter(registers, coordinator)
  for (const [what, help, read] of GAUGES) {
    const collect = () => gauge.set(read(coordinator.status()))
    const gauge: Gauge = new Gauge({ name: `skerry_events_${what}`, help, registers, collect })
  }
  for (const [what, help, read, readStopped] of CONSUMER_GAUGES) {
    const collect = () => {
      gauge.reset()
      for (const one of coordinator.status().consumers ?? [])
        gauge.set({ consumer: one.name }, read(one))
      if (!readStopped) return
      for (const one of coordinator.stoppedConsumers)
        gauge.set({ consumer: one.name }, readStopped(one))
    }
    const name = `skerry_events_consumer_${what}`
    const gauge: Gauge<'consumer'> = new Gauge({
      name,
      help,
      labelNames: ['consumer'],
      registers,
      collect,
    })
  }
  for (const [what, help, read] of COUNTERS) {
    const collect = () => {
      counter.reset()
      counter.inc(read(coordinator.status()))
    }
    const name = `skerry_events_${what}_total`
    const counter: Counter = new Counter({ name, help, registers, collect })
  }
}

function putCounter(registers: Registry[], coordinator: Coordinator): void {
  const counter: Counter<'level' | 'verdict'> = new Counter({
    name: 'skerry_events_puts_total',
    help: 'Puts of this node, by level and verdict.',
    labelNames: ['level', 'verdict'] as const,
    registers,
    collect: () => {
      counter.reset()
      for (const [level, counts] of coordinator.puts) {
        for (const [verdict, count] of Object.entries(counts)) {
          counter.inc({ level, verdict }, count)
        }
      }
    },
  })
}
