import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { FleetNode, FleetOverview } from '../../features/status/overview.ts'
import type { Item } from '../../features/status/verdict.ts'
import { isFlat, type Spot, spotsOf } from './layout.ts'
import { Icon, MARK_WORDS, markClass, markOf } from './marks.tsx'
import { type Shape, shapeOf } from './shape.ts'
import { shortIds } from '../ids.ts'

/** The most nodes for which the topology drawing shows every name and every link. */
const MAX_NAMED = 12

export interface MapProps {
  readonly overview: FleetOverview
  readonly items: ReadonlyMap<string, Item>
  readonly open: (id: string) => void
}

/** Draws the nodes and their links. Keyboard focus skips the drawing, since the table has the same information. */
export function FleetMap({ overview, items, open }: MapProps) {
  const shape = useMemo(() => shapeOf(overview), [overview])
  const box = useRef<SVGSVGElement>(null)
  const size = useSize(box)
  const { nodes } = overview
  const isNamed = ({ id }: FleetNode): boolean => nodes.length <= MAX_NAMED || items.has(id)
  const spots = spotsOf(shape, size, nodes.some(isNamed))
  const of = new Map(nodes.map((node) => [node.id, node]))
  const marks = nodes.map((node) => markOf(node, items.get(node.id)))
  const used = Object.entries(MARK_WORDS).filter(([mark]) => marks.includes(mark as 'ok'))
  return (
    <section class="panel map" aria-labelledby="map-title">
      <h2 id="map-title">Links</h2>
      <p class="quiet">{shortIds(shape.says)}</p>
      {nodes.length > 1 && (
        <svg
          ref={box}
          class={`net ${isFlat(spots) ? 'flat' : ''}`}
          viewBox={`0 0 ${size.width} ${size.height}`}
          aria-hidden="true"
        >
          <Lines shape={shape} spots={spots} nodes={of} items={items} />
          {spots.map((spot) => {
            const node = of.get(spot.id)!
            const mark = markOf(node, items.get(spot.id))
            return (
              <use
                key={spot.id}
                href={`#mark-${mark}`}
                class={markClass(mark, items.get(spot.id))}
                {...{ x: spot.x - 8, y: spot.y - 8, width: 16, height: 16 }}
                onClick={() => open(spot.id)}
              >
                <title>{`${spot.id}: ${MARK_WORDS[mark as 'ok']}`}</title>
              </use>
            )
          })}
          <Names spots={spots} shape={shape} isNamed={(id) => isNamed(of.get(id)!)} size={size} />
        </svg>
      )}
      {used.length > 1 && (
        <div class="legend" aria-hidden="true">
          {used.map(([mark, means]) => (
            <span key={mark}>
              <Icon mark={mark as 'ok'} />
              {means}
            </span>
          ))}
        </div>
      )}
    </section>
  )
}

interface Size {
  readonly width: number
  readonly height: number
}

function useSize(box: { readonly current: SVGSVGElement | null }): Size {
  const [size, setSize] = useState<Size>({ width: 400, height: 240 })
  useLayoutEffect(() => {
    const element = box.current
    if (element === null) return undefined
    const measure = (): void => {
      const { clientWidth: width, clientHeight: height } = element
      setSize((last) => (last.width === width && last.height === height ? last : { width, height }))
    }
    const observer = new ResizeObserver(measure)
    observer.observe(element)
    measure()
    return () => observer.disconnect()
  }, [])
  return size
}

interface LinesProps {
  readonly shape: Shape
  readonly spots: readonly Spot[]
  readonly nodes: ReadonlyMap<string, FleetNode>
  readonly items: ReadonlyMap<string, Item>
}

function Lines({ shape: { parents, isMesh }, spots, nodes, items }: LinesProps) {
  const at = new Map(spots.map((spot) => [spot.id, spot]))
  const isDown = (id: string): boolean => nodes.get(id)!.state === 'away'
  const pairs = isMesh
    ? spots.flatMap((a, i) => spots.slice(i + 1).map((b) => [a, b] as const))
    : spots.flatMap((spot) => {
        const parent = parents.get(spot.id)
        return parent === undefined ? [] : [[spot, at.get(parent)!] as const]
      })
  const shown = pairs.map(([a, b]) => ({
    ...{ a, b, isCut: isDown(a.id) || (isMesh && isDown(b.id)) },
    isNow: [a, b].some(({ id }) => isDown(id) && items.get(id)?.urgency === 'now'),
  }))
  return (
    <>
      {shown
        // A large mesh shows only the links that are down, to stay legible.
        .filter(({ isCut }) => isCut || !isMesh || spots.length <= MAX_NAMED)
        .sort((a, b) => Number(a.isCut) - Number(b.isCut))
        .map(({ a, b, isCut, isNow }) => (
          <line
            key={`${a.id} ${b.id}`}
            {...{ x1: a.x, y1: a.y, x2: b.x, y2: b.y }}
            class={isCut ? `cut ${isNow ? 'now' : ''}` : ''}
          />
        ))}
    </>
  )
}

interface NamesProps {
  readonly spots: readonly Spot[]
  readonly shape: Shape
  readonly isNamed: (id: string) => boolean
  readonly size: Size
}

const LINE_HEIGHT = 15

/** Draws the node names: beside the outer nodes of a tree, and below all others. */
function Names({ spots, shape: { parents, isMesh }, isNamed, size }: NamesProps) {
  const [first] = spots
  const flat = isFlat(spots)
  const hasOthers = new Set(parents.values())
  const inner = spots.filter(
    ({ id }) => flat || (!isMesh && (id === first!.id || hasOthers.has(id))),
  )
  const outer = spots.filter((spot) => !inner.includes(spot) && isNamed(spot.id))
  const isApart = spots.length > MAX_NAMED
  const sides = [-1, 1].flatMap((side) => {
    const mine = outer.filter(({ x }) => x < size.width / 2 === side < 0)
    const edge = Math[side < 0 ? 'min' : 'max'](...spots.map(({ x }) => x))
    let last = -Infinity
    return mine
      .sort((a, b) => a.y - b.y)
      .map((spot) => {
        last = Math.max(spot.y, last + LINE_HEIGHT)
        return { spot, side, x: (isApart ? edge : spot.x) + side * 12, y: last }
      })
  })
  return (
    <>
      {sides.map(({ spot, side, x, y }) => (
        <g key={spot.id}>
          {isApart && (
            <path class="lead" d={`M${spot.x + side * 8} ${spot.y}L${x - side * 3} ${y}`} />
          )}
          <text x={x} y={y + 4} text-anchor={side < 0 ? 'end' : 'start'}>
            {shortIds(spot.id)}
          </text>
        </g>
      ))}
      {inner.map((spot, at) => (
        <text
          key={spot.id}
          class={spot.id === first!.id ? 'self' : ''}
          x={spot.x}
          // In a long chain, labels alternate between below and above.
          y={spot.y + (flat && spots.length > 5 && at % 2 === 1 ? -12 : 20)}
          text-anchor="middle"
        >
          {shortIds(spot.id)}
        </text>
      ))}
    </>
  )
}
