import type { FleetNode, FleetOverview } from '../../features/status/overview.ts'
import { counted, countOf, listed } from '../../features/status/format.ts'

/** The topology of a fleet. */
export interface Shape {
  /** The parent of each node in a spanning tree; undefined for the root. */
  readonly parents: ReadonlyMap<string, string | undefined>
  readonly isMesh: boolean
  readonly says: string
}

export function shapeOf({ nodes, links }: FleetOverview): Shape {
  const parents = parentsOf(nodes, links)
  const isMesh = nodes.length > 2 && isFullyLinked(nodes, links)
  const down = nodes.filter(({ state }) => state === 'away')
  const says = `${formOf(parents, isMesh)}${downWords(down, isMesh)}`
  return { parents, isMesh, says }
}

/** True if more than two nodes are reachable, and each is linked with every other. */
function isFullyLinked(nodes: readonly FleetNode[], links: FleetOverview['links']): boolean {
  const there = nodes.filter(({ state }) => state === 'linked').length
  const up = links.filter(([, , isUp]) => isUp).length
  return there > 2 && up === (there * (there - 1)) / 2
}

/**
 * Builds a spanning tree of working links, rooted at the leader or else this node. An unreachable node stays under the
 * node through which it was last reached.
 */
function parentsOf(nodes: readonly FleetNode[], links: FleetOverview['links']) {
  const near = new Map<string, string[]>(nodes.map(({ id }) => [id, []]))
  for (const [a, b, isUp] of links) {
    if (!isUp) continue
    near.get(a)!.push(b)
    near.get(b)!.push(a)
  }
  const degree = ({ id }: FleetNode): number => near.get(id)!.length
  const leaders = nodes.filter(({ isLeader, state }) => isLeader && state === 'linked')
  const first = leaders.sort((a, b) => degree(b) - degree(a))[0] ?? nodes[0]!
  const parents = new Map<string, string | undefined>([[first.id, undefined]])
  for (const id of parents.keys()) {
    for (const next of near.get(id)!.sort()) if (!parents.has(next)) parents.set(next, id)
  }
  const rest = nodes.filter(({ id }) => !parents.has(id))
  for (const { id, via, replacedBy } of rest) {
    // A replaced node gets the same parent as its successor.
    const parent = replacedBy === undefined ? via : (parents.get(replacedBy) ?? replacedBy)
    const isKnown = parent !== undefined && near.has(parent) && parent !== id
    parents.set(id, isKnown ? parent : first.id)
  }
  return parents
}

export function depthsOf(parents: Shape['parents']): Map<string, number> {
  const depths = new Map<string, number>()
  for (const id of parents.keys()) {
    let depth = 0
    // The number of nodes bounds the walk, in case parents form a cycle.
    for (let at = parents.get(id); at !== undefined && depth < parents.size; depth++) {
      at = parents.get(at)
    }
    depths.set(id, depth)
  }
  return depths
}

const LEVELS = ['', '', 'Two', 'Three', 'Four', 'Five']

function formOf(parents: Shape['parents'], isMesh: boolean): string {
  const ids = [...parents.keys()]
  const [first] = ids
  if (ids.length === 1) return 'This node is linked with no other.'
  if (isMesh) return `A mesh: ${countOf(ids.length)} nodes, each linked with each.`
  const depths = depthsOf(parents)
  const deepest = Math.max(...depths.values())
  const at = (depth: number) => ids.filter((id) => depths.get(id) === depth)
  if (deepest === 1) {
    const others = at(1)
    if (others.length < 4) return `${listed([...others].sort())} with ${first}.`
    return `A star: ${counted(others.length, 'node')} around ${first}.`
  }
  if (deepest === ids.length - 1) {
    const chain = ids.sort((a, b) => depths.get(a)! - depths.get(b)!)
    return `A chain: ${chain.length > 6 ? `${countOf(chain.length)} nodes` : chain.join(', ')}.`
  }
  const behind = ids.length - 1 - at(1).length
  const levels = LEVELS[deepest] ?? String(deepest)
  return `${levels} levels: ${counted(at(1).length, 'node')} around ${first}, ${countOf(behind)} behind them.`
}

function downWords(down: readonly FleetNode[], isMesh: boolean): string {
  if (down.length === 0) return ''
  if (isMesh) return ` All links of ${listed(down.map(({ id }) => id))} are down.`
  return ` ${counted(down.length, 'link is', 'links are')} down.`
}
