export const TOPOLOGIES = ['star', 'chain', 'mesh', 'tree', 'mixed'] as const
export type Topology = (typeof TOPOLOGIES)[number]

/**
 * A replication link that a simulated node opens: the index of the node that it connects to, and the paths to
 * replicate.
 */
export interface Upward {
  readonly to: number
  /** The path patterns replicated over this link. Default: all that both nodes offer. */
  readonly keys?: readonly string[]
}

/** The path patterns that each of two leaders replicates, in the simulated topology with several leaders (`mixed`). */
export const LED_KEYS: readonly (readonly string[])[] = [
  ['users/*', 'users/*/posts/*'],
  ['settings', 'log/*'],
]

/** Lists the nodes that node `i` connects to, its leader first. In a mesh, every node connects to all others. */
export function upwards(topology: Topology, i: number, size: number): readonly Upward[] {
  const others = Array.from({ length: size }, (_, to) => ({ to })).filter(({ to }) => to !== i)
  if (topology === 'mesh') return others
  if (topology === 'mixed') return i < LED_KEYS.length ? [] : leadersOf()
  if (i === 0) return []
  if (topology === 'star') return [{ to: 0 }]
  return [{ to: topology === 'chain' ? i - 1 : (i - 1) >> 1 }]
}

/** Returns the path patterns that node `i` replicates by default. */
export function offered(topology: Topology, i: number): readonly string[] {
  if (topology !== 'mixed') return ['**']
  return LED_KEYS[i] ?? LED_KEYS.flat()
}

function leadersOf(): Upward[] {
  return LED_KEYS.map((keys, to) => ({ to, keys }))
}

export function urlOf(i: number): string {
  return `sim://n${i}`
}
