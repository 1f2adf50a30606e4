import { useState } from 'preact/hooks'
import { counted, countOf } from '../../features/status/format.ts'
import { visiblePath } from '../json.ts'
import { hashOf } from '../route.ts'
import type { Browsed } from './listing.ts'

/** The number of folders shown until the user asks for more. */
const FIRST_FOLDERS = 12

export function Breadcrumbs({ group }: { group: string }) {
  const segments = group.split('/')
  return (
    <nav class="crumbs" aria-label="Current folder">
      {['All entries', ...segments].map((name, at) => (
        <a
          key={at}
          href={hashOf({ tab: 'data', group: segments.slice(0, at).join('/') })}
          aria-current={at === segments.length ? 'location' : undefined}
        >
          {visiblePath(name)}
        </a>
      ))}
    </nav>
  )
}

export function Folders({ group, browsed }: { group: string; browsed: Browsed }) {
  const { folders = [], folderCount = 0 } = browsed
  const [most, setMost] = useState(FIRST_FOLDERS)
  if (folderCount === 0) return null
  const shown = folders.slice(0, most)
  const rest = counted(folderCount - shown.length, 'more folder')
  return (
    <nav class="folders" aria-label="Folders">
      {shown.map(({ name, count }) => (
        <a
          key={name}
          href={hashOf({ tab: 'data', group: `${group}/${name}` })}
          title={visiblePath(name)}
        >
          <svg viewBox="0 0 16 16" aria-hidden="true">
            <path d="M1.5 3h4.5l1.5 2h7v8h-13z" />
          </svg>
          <span>{visiblePath(name)}</span> <span class="quiet">{countOf(count)}</span>
        </a>
      ))}
      {shown.length < folders.length ? (
        <button type="button" class="plain link" onClick={() => setMost(Infinity)}>
          {rest}
        </button>
      ) : (
        shown.length < folderCount && <p class="quiet">{rest}: search for them</p>
      )}
    </nav>
  )
}
