import { counted, spanOf } from './format.ts'

interface ConsumerLag {
  readonly name: string
  readonly lagMs: number
  readonly stuck?: object
  readonly stalled?: object
  readonly waiting?: { readonly node?: string }
  readonly deadLetters?: number
  readonly openDeadLetters?: number
  readonly lastFailure?: { readonly why: string; readonly agoMs: number }
  readonly shared?: { readonly share: number; readonly blocked?: string }
}

type Located = ConsumerLag & { readonly node: string }

/** The consumers in the status of a node's events. */
export interface KnownConsumers {
  readonly consumers?: readonly ConsumerLag[]
  readonly peerConsumers?: readonly Located[]
  readonly stoppedConsumers?: readonly Located[]
  readonly uncheckedPeers?: readonly string[]
}

type ConsumerRow = Readonly<Record<'name' | 'node' | 'state' | 'lag', string>> & {
  /** Absent unless the consumer is shared. */
  readonly share?: string
  /** Absent if there are none. */
  readonly deadLetters?: string
  readonly lastFailure?: string
}

/** Describes the consumers that the node `id` knows of, for `skerry status` and the dashboard. */
export function consumerRows(id: string, known: KnownConsumers = {}): ConsumerRow[] {
  const { consumers = [], peerConsumers = [], stoppedConsumers = [], uncheckedPeers = [] } = known
  const running = [...consumers.map((one) => ({ ...one, node: id })), ...peerConsumers]
  const rows = [
    ...running.map((one) =>
      uncheckedPeers.includes(one.node)
        ? { name: one.name, node: one.node, state: 'no answer', lag: 'lag unknown' }
        : rowOf(one, stateOf(one)),
    ),
    ...stoppedConsumers.map((one) => rowOf(one, 'not running')),
  ]
  // Keeps the members of a shared consumer together.
  return [...new Set(rows.map(({ name }) => name))].flatMap((name) =>
    rows.filter((row) => row.name === name),
  )
}

function stateOf({ stuck, stalled, shared, waiting }: ConsumerLag): string {
  if (waiting?.node !== undefined) return `waiting for ${waiting.node}`
  if (stalled || shared?.blocked !== undefined) return 'blocked'
  return stuck ? 'stuck' : 'running'
}

function rowOf(consumer: Located, state: string): ConsumerRow {
  const { name, node, lagMs, shared, openDeadLetters, lastFailure } = consumer
  const deadLetters = openDeadLetters ?? consumer.deadLetters ?? 0
  const noun = openDeadLetters === undefined ? 'dead letter' : 'open dead letter'
  const lag = lagMs < 1000 ? 'no lag' : `${spanOf(lagMs)} behind`
  return {
    name,
    node,
    state,
    lag,
    ...(shared && { share: `${Math.round(100 * shared.share)}%` }),
    ...(deadLetters > 0 && { deadLetters: counted(deadLetters, noun) }),
    ...(lastFailure && { lastFailure: `${spanOf(lastFailure.agoMs)} ago: ${lastFailure.why}` }),
  }
}
