import { useState } from 'preact/hooks'
import { countOf } from '../../features/status/format.ts'
import { visible } from '../json.ts'
import { hashOf } from '../route.ts'
import { usePermissions } from '../permissions.ts'
import { dayAndTime } from '../time.ts'
import type { LogLine } from './log-lines.ts'
import { shortIds } from '../ids.ts'

const MORE_LINES = 50

/** Lists incidents and write conflicts. Each timestamp is a link to the timeline around that moment. */
export function Log({ logLines, lines }: { logLines: readonly LogLine[]; lines: number }) {
  const [shown, setShown] = useState(lines)
  const mayRead = usePermissions().mayAny('read')
  return (
    <>
      <ol class="log">
        {logLines.slice(0, shown).map(({ atMs, kind, subject, says }) => (
          <li key={`${atMs} ${kind} ${subject}`}>
            <a href={hashOf({ tab: 'fleet', at: String(atMs) })} title="Show the hours around it">
              {dayAndTime(atMs)}
            </a>
            <span>
              <strong>
                {kind === 'conflicts' && mayRead ? (
                  <a href="#data?show=conflicts">{subject}</a>
                ) : (
                  shortIds(subject)
                )}
              </strong>{' '}
              {visible(says)}
            </span>
          </li>
        ))}
      </ol>
      {logLines.length > shown && (
        <button type="button" class="plain more-items" onClick={() => setShown(shown + MORE_LINES)}>
          {countOf(logLines.length - shown)} earlier
        </button>
      )}
    </>
  )
}
