import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'

export type RareViews = typeof import('./rare-views.ts')

let loaded: RareViews | undefined

/** Loads the rare views, and renders `children` with them. */
export function OnDemand({ children }: { children: (views: RareViews) => ComponentChildren }) {
  const [views, setViews] = useState<RareViews | 'failed' | undefined>(loaded)
  useEffect(() => {
    import('./rare-views.ts').then(
      (module) => setViews((loaded = module)),
      () => setViews('failed'),
    )
  }, [])
  if (views === undefined) return <p class="quiet">Loading…</p>
  if (views !== 'failed') return <>{children(views)}</>
  // Chromium remembers a failed import until the page is reloaded.
  return (
    <div class="banner" role="alert">
      <strong>This view could not be loaded.</strong> The connection failed, or the node was
      upgraded since you opened the page.{' '}
      <button type="button" onClick={() => location.reload()}>
        Reload the page
      </button>
    </div>
  )
}
