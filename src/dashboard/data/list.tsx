import { termsOf } from '../../features/dashboard/search-terms.ts'
import { visible } from '../json.ts'
import { go, type Route } from '../route.ts'
import { shortMoment } from '../time.ts'
import { type Line, sortOf } from './listing.ts'
import { type Column, columnsOf, paddingOf } from './columns.ts'
import { PathLink } from './controls.tsx'
import { CountMarks, nameOf } from './counts.tsx'
import { Marked, Preview } from './preview.tsx'

/** A table of entries. Common fields get columns; otherwise each value is previewed. */
export function List({ lines, place }: { lines: readonly Line[]; place: Route }) {
  const { words, conditions } = termsOf(place.filter)
  const sorted = /^-?data\.(.+)/s.exec(place.sort)?.slice(1) ?? []
  const wanted = [...sorted, ...conditions.map(({ field }) => field)]
  const columns = columnsOf(lines, place.open === '' ? 4 : 2, wanted)
  return (
    <table class="found">
      <thead>
        <tr>
          <Heading title="Path" sort="path" place={place} />
          {columns.map(({ name, isNumber }) => (
            <Heading
              key={name}
              title={visible(name)}
              sort={`data.${name}`}
              {...{ place, isNumber }}
            />
          ))}
          {columns.length === 0 && <th scope="col">Value</th>}
          <Heading title="Changed" sort="-changed" place={place} isNumber />
        </tr>
      </thead>
      <tbody>
        {lines.map((line) => (
          <Row
            key={line.path}
            {...{ line, place, columns }}
            words={words.concat(line.spellings ?? [])}
          />
        ))}
      </tbody>
    </table>
  )
}

interface HeadingProps {
  readonly title: string
  /** The sort order after the first click; a second click reverses it. */
  readonly sort: string
  readonly place: Route
  readonly isNumber?: boolean
}

function Heading({ title, sort, place, isNumber }: HeadingProps) {
  const current = sortOf(place) || 'path'
  const reversed = sort.startsWith('-') ? sort.slice(1) : `-${sort}`
  const isSorted = current === sort || current === reversed
  const [order, arrow] = current.startsWith('-')
    ? (['descending', '↓'] as const)
    : (['ascending', '↑'] as const)
  const click = (): void => go({ ...place, sort: current === sort ? reversed : sort, page: 1 })
  return (
    <th scope="col" class={isNumber ? 'num' : ''} aria-sort={isSorted ? order : undefined}>
      <button type="button" class="plain" onClick={click}>
        {title}
        {isSorted && <span aria-hidden="true"> {arrow}</span>}
      </button>
    </th>
  )
}

interface RowProps {
  readonly line: Line
  readonly place: Route
  readonly columns: readonly Column[]
  readonly words: readonly string[]
}

function Row({ line, place, columns, words }: RowProps) {
  const { path, changedMs, text, error, unread } = line
  const cells = columns.map((column) => column.cells.get(path) ?? '')
  const inSight = [path, ...cells].join('\n').toLowerCase()
  const unseen = words.filter((word) => !inSight.includes(word))
  return (
    <tr class={path === place.open ? 'open' : ''}>
      <th scope="row">
        <PathLink {...{ path, place, words }} />
        {line.counts?.map((count, at) => (
          <CountMarks key={at} count={count} name={nameOf(count)} />
        ))}
        {columns.length > 0 && unseen.length > 0 && (
          <Preview value={line} words={unseen} hitsOnly />
        )}
      </th>
      {columns.map((column, at) => (
        <td
          key={column.name}
          class={column.isNumber ? 'num' : ''}
          data-pad={paddingOf(column, cells[at]!)}
        >
          <Marked text={cells[at]!} words={words} />
        </td>
      ))}
      {columns.length === 0 && (
        <td class="preview">
          {text === undefined ? (
            (error ?? (unread ? 'open it to see it' : 'deleted'))
          ) : (
            <Preview value={line} words={words} />
          )}
        </td>
      )}
      <td class="num quiet">{changedMs === undefined ? '' : shortMoment(changedMs)}</td>
    </tr>
  )
}
