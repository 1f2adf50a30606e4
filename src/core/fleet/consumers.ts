import { spanOf } from './format.ts'

interface ConsumerLag {
  readonly name: string
  readonly lagMs: number
  readonly stuck?: object
}

type Located = ConsumerLag & { readonly node: string }

/** The consumers in the status of a node's events. */
export interface KnownConsumers {
  readonly consumers?: readonly ConsumerLag[]
  readonly peerConsumers?: readonly Located[]
  readonly stoppedConsumers?: readonly Located[]
}

type ConsumerRow = Readonly<Record<'name' | 'node' | 'state' | 'lag', string>>

/** Describes the consumers that the node `id` knows of, for `skerry status` and the dashboard. */
export function consumerRows(id: string, known: KnownConsumers = {}): ConsumerRow[] {
  const { consumers = [], peerConsumers = [], stoppedConsumers = [] } = known
  const running = [...consumers.map((one) => ({ ...one, node: id })), ...peerConsumers]
  return [
    ...running.map((one) => rowOf(one, one.stuck ? 'stuck' : 'running')),
    ...stoppedConsumers.map((one) => rowOf(one, 'not running')),
  ]
}

function rowOf({ name, node, lagMs }: Located, state: string): ConsumerRow {
  return { name, node, state, lag: lagMs < 1000 ? 'no lag' : `${spanOf(lagMs)} behind` }
}
