import type { RefObject } from 'preact'
import { useEffect, useRef } from 'preact/hooks'

/** An element, and its position among its siblings. */
type Step = readonly [element: HTMLElement, index: number]

/**
 * Keeps the focus nearby when its element is removed, such as the row of a restored entry. A browser would drop it, and
 * somebody with a keyboard or a screen reader would start again at the top of the page.
 * @returns the `ref` for the element within which the focus is kept
 */
export function useKeptFocus(): RefObject<HTMLElement | null> {
  const root = useRef<HTMLElement>(null)
  useEffect(() => {
    let trail: Step[] = []
    const observer = new MutationObserver(() => {
      const [last] = trail[0] ?? []
      if (last === undefined || isUsable(last)) return
      if ([last, document.body].includes(document.activeElement as HTMLElement)) focusNear(trail)
    })
    const attributeFilter = ['class', 'hidden', 'disabled']
    observer.observe(root.current!, { subtree: true, childList: true, attributeFilter })
    const listening = new AbortController()
    const { signal } = listening
    const note = ({ target }: Event): void => void (trail = trailOf(target as HTMLElement))
    document.addEventListener('focusin', note, { signal })
    document.addEventListener('pointerdown', () => (trail = trailOf(null)), { signal })
    document.addEventListener('click', () => (trail = trailOf(focused())), {
      signal,
      capture: true,
    })
    return () => {
      observer.disconnect()
      listening.abort()
    }
  }, [])
  return root
}

function focused(): HTMLElement | null {
  return document.activeElement as HTMLElement | null
}

/** Lists an element and all around it, innermost first. */
function trailOf(element: HTMLElement | null): Step[] {
  const parent = element?.parentElement
  if (!element || !parent || element === document.body) return []
  return [[element, [...parent.children].indexOf(element)], ...trailOf(parent)]
}

function isUsable(element: Element): boolean {
  return element.getClientRects().length > 0 && !element.matches(':disabled')
}

/**
 * Focuses the nearest remaining ancestor. In a list, focuses the next row, not its button: Enter must not act twice.
 */
function focusNear(trail: readonly Step[]): void {
  const at = trail.findIndex(([element]) => isUsable(element) && element.childElementCount > 0)
  if (at < 1) return
  const [[, index], [around]] = [trail[at - 1]!, trail[at]!]
  const row = around.children[index] ?? around.lastElementChild
  const heir = around.matches('ul, ol, tbody') ? (row as HTMLElement) : around
  if (heir.tabIndex < 0) heir.tabIndex = -1
  heir.focus({ preventScroll: true })
}
