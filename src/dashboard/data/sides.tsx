import { changesOf, type Side, signatureOf } from './changes.tsx'

const MAX_FIELDS = 20

const TITLES = ['Won', 'Overruled']

/** Shows the two versions of a write conflict side by side, with the JSON fields in which they differ. */
export function Sides({ sides }: { sides: readonly [winner: Side, loser: Side] }) {
  const [left, right] = sides.map(({ text }) => text ?? undefined)
  const changes = changesOf(left, right)
  return (
    <table class="sides">
      <thead>
        <tr>
          <td />
          {sides.map((side, at) => (
            <th key={at} scope="col">
              <b>{TITLES[at]}</b> {signatureOf(side)}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {changes.slice(0, MAX_FIELDS).map(({ name, before, after }) => (
          <tr key={name}>
            <th scope="row">{name || 'value'}</th>
            {[before, after].map((text, at) => (
              <td key={at}>{text || <i class="quiet">{absenceOf(sides[at]!)}</i>}</td>
            ))}
          </tr>
        ))}
      </tbody>
      {changes.length === 0 && (
        <caption>No differing field is kept here: see the history of the entry.</caption>
      )}
      {changes.length > MAX_FIELDS && (
        <caption>and {changes.length - MAX_FIELDS} more fields</caption>
      )}
    </table>
  )
}

function absenceOf(side: Side): string {
  if (side.text === undefined) return 'not kept'
  return side.text === null ? 'deleted' : 'not there'
}
