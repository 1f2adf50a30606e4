import { depthsOf, type Shape } from './shape.ts'

/** The position of a node on the map, in pixels. */
export interface Spot {
  readonly id: string
  readonly x: number
  readonly y: number
  readonly depth: number
}

/** Margin for the names of the outermost nodes, in pixels. */
const NAME_WIDTH = 92

/**
 * Lays out nodes as a radial tree: the radius is the depth, and each subtree gets an angle in proportion to its leaves.
 * Positions don't depend on the state of a node.
 * @param hasNames true to leave room for names beside the nodes
 */
export function spotsOf(
  { parents, isMesh }: Shape,
  { width, height }: { readonly width: number; readonly height: number },
  hasNames: boolean,
): Spot[] {
  const points = isMesh ? ringOf([...parents.keys()].sort()) : treeOf(parents)
  const flat = isFlat(points)
  const isRound = !flat && points.every(({ depth }) => depth < 2)
  const room = hasNames ? NAME_WIDTH : 16
  const edge = isRound ? Math.max(room, (width - height) / 2 + 14) : room
  const x = scaleOf(
    points.map((point) => point.x),
    width,
    edge,
  )
  const y = scaleOf(
    points.map((point) => point.y),
    height,
    Math.max(14, isRound ? (height - width) / 2 + edge : 14),
  )
  return points.map((point) => ({ ...point, x: x(point.x), y: y(point.y) }))
}

/** True if all nodes lie on one horizontal line. */
export function isFlat(points: readonly { readonly y: number }[]): boolean {
  return points.every(({ y }) => Math.abs(y - points[0]!.y) < 1e-6)
}

/** Lays out the nodes of a mesh on a circle. */
function ringOf(ids: readonly string[]): Spot[] {
  return ids.map((id, at) => {
    const angle = (at * 2 * Math.PI) / ids.length
    return { id, depth: 1, x: Math.cos(angle), y: Math.sin(angle) }
  })
}

function treeOf(parents: Shape['parents']): Spot[] {
  const behind = new Map<string, string[]>([...parents.keys()].map((id) => [id, []]))
  for (const [id, parent] of parents) if (parent !== undefined) behind.get(parent)!.push(id)
  for (const ids of behind.values()) ids.sort()
  const depths = depthsOf(parents)
  const leaves = new Map<string, number>()
  const byDepth = [...parents.keys()].sort((a, b) => depths.get(b)! - depths.get(a)!)
  for (const id of byDepth) {
    leaves.set(id, behind.get(id)!.reduce((sum, next) => sum + leaves.get(next)!, 0) || 1)
  }
  const [first] = parents.keys()
  // The first link points to the right, so that a chain is a line.
  const next = behind.get(first!)![0]
  const turn = next === undefined ? 0 : (Math.PI * leaves.get(next)!) / leaves.get(first!)!
  const points: Spot[] = []
  const place = (id: string, from: number, to: number): void => {
    const angle = (from + to) / 2
    const depth = depths.get(id)!
    points.push({ id, depth, x: depth * Math.cos(angle), y: depth * Math.sin(angle) })
    const each = (to - from) / leaves.get(id)!
    let start = from
    for (const child of behind.get(id)!) {
      place(child, start, start + each * leaves.get(child)!)
      start += each * leaves.get(child)!
    }
  }
  place(first!, -turn, 2 * Math.PI - turn)
  return points
}

function scaleOf(all: readonly number[], size: number, edge: number): (at: number) => number {
  const [low, high] = [Math.min(...all), Math.max(...all)]
  if (high - low < 1e-6) return () => size / 2
  return (at) => edge + ((at - low) / (high - low)) * (size - 2 * edge)
}
