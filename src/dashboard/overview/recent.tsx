import { PathLink } from '../data/controls.tsx'
import { Preview } from '../data/preview.tsx'
import { visible } from '../json.ts'
import { Pill } from '../parts.tsx'
import { placeOf } from '../route.ts'
import { shortMoment } from '../time.ts'

export interface RecentRow {
  readonly path: string
  readonly atMs: number
  readonly by?: string | undefined
  /** The start of the value; null for a delete. */
  readonly text?: string | null
  /** The length of the complete value. */
  readonly characters?: number
}

export function Recent({ rows, none }: { rows: readonly RecentRow[] | undefined; none?: string }) {
  if (!rows?.length) return rows && none ? <p class="quiet">{none}</p> : null
  return (
    <ul class="recent">
      {rows.map(({ path, atMs, by, text, characters }, at) => (
        <li key={text === undefined ? at : path}>
          <PathLink
            path={path}
            place={placeOf(text === undefined ? 'data?show=conflicts' : 'data')}
            words={[]}
          />
          <span class="who">{shortMoment(atMs)}</span>
          {text !== undefined && (
            <div>
              {text === null ? <Pill>deleted</Pill> : <Preview value={{ text, characters }} />}
              {by && <span class="who">{visible(by)}</span>}
            </div>
          )}
        </li>
      ))}
    </ul>
  )
}
